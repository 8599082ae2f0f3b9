package clustertest

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/bundle"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/node/internal/platform/bundles"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

func withUploads(t *testing.T) func(*node.Config) {
	dir := t.TempDir()
	return func(c *node.Config) { c.Exec.Uploads = dir }
}

// uploadApp uploads a bundle whose only file, app, has the given content.
func uploadApp(ctx context.Context, t *testing.T, n *node.Node, content string) sup.Digest {
	t.Helper()
	path := filepath.Join(t.TempDir(), "app")
	var archive bytes.Buffer
	succeed(t, os.WriteFile(path, []byte(content), 0o600))
	source, err := bundle.Open(path)
	succeed(t, err)
	succeed(t, source.Pack(&archive, nil))
	info, err := backend.Of(n).PutBundle(ctx, &archive, source.Digest)
	succeed(t, err)
	return info.Digest
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func applyApp(ctx context.Context, n *node.Node, command sup.ExecArgs) error {
	spec := sup.Spec{Name: "pool", Children: []sup.ChildSpec{{ID: "app", Behavior: sup.ExecBehavior, Args: sup.Args(command)}}}
	_, err := backend.Of(n).Do(ctx, fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec}}, "")
	return err
}

func (c *cluster) archive(name sup.NodeName, d sup.Digest) string {
	return filepath.Join(c.configs[name].DataDir, bundle.StoreDir, d.Hex())
}

func (c *cluster) tree(name sup.NodeName, d sup.Digest) string {
	return filepath.Join(c.configs[name].Exec.Uploads, string(name), d.Hex())
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

const sleepingApp = "#!/bin/sh\nexec sleep 1000\n"

func TestBundleIsUnpackedEverywhereBeforeItRuns(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c, ctx := newCluster(t, 3, 2, withUploads(t)), bounded(t, 2*await.Timeout)
	c.start("n1", "n2", "n3", "a1")
	c.ready()
	n, out := c.nodes["a1"], filepath.Join(t.TempDir(), "out")
	d := uploadApp(ctx, t, n, "#!/bin/sh\necho \"$0 $PWD $1\" >"+out+"\nexec sleep 1000\n")
	command := sup.ExecArgs{Bundle: d, Command: "./app", Args: []string{"${BUNDLE_DIR}/x"}, Ready: &sup.Ready{Command: []string{"test", "-s", out}}}
	succeed(t, applyApp(ctx, n, command))
	for name := range c.nodes {
		if !fileExists(c.tree(name, d)) {
			t.Errorf("a failover to %s would wait for a download", name)
		}
	}
	child := func() *sup.ChildInfo {
		a, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryChild, Supervisor: "pool", Child: "app"})
		succeed(t, err)
		return a.Child
	}
	before := child()
	dir := c.tree(before.Node, d)
	if got, _ := os.ReadFile(out); string(got) != dir+"/app "+dir+" "+dir+"/x\n" {
		t.Errorf("the command saw %q in %s", got, dir)
	}

	for want, bad := range map[string]sup.ExecArgs{
		"built for macOS":  {Bundle: uploadApp(ctx, t, n, "\xcf\xfa\xed\xfe"+strings.Repeat("\x00", 60)), Command: "./app"},
		"has no file ./no": {Bundle: d, Command: "./no"},
		"write ./app":      {Bundle: d, Command: "app"},
		"is not allowed":   {Bundle: d, Command: "../boot_id"},
		"never uploaded":   {Bundle: sup.Digest(sup.DigestPrefix + strings.Repeat("0", 64)), Command: "./app"},
	} {
		if err := applyApp(ctx, n, bad); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if after := child(); after.PID != before.PID {
		t.Errorf("a refused apply restarted the child: %+v", after)
	}

	c.start("a2")
	await.True(t, "a new node catches up", func() bool { return fileExists(c.tree("a2", d)) })

	command.Writable = true
	succeed(t, os.Remove(out))
	succeed(t, applyApp(ctx, n, command))
	got, _ := os.ReadFile(out)
	copied := strings.Fields(string(got))[1]
	if strings.Contains(copied, d.Hex()) || !fileExists(copied+"/app") {
		t.Errorf("a writable command runs in %s", copied)
	}
	_, err := backend.Of(n).Do(ctx, fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: "pool"}}, "")
	succeed(t, err)
	await.True(t, "the copy is removed", func() bool { return !fileExists(copied) })
}

func TestStartChildWaitsForItsBundle(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t, 1, 1, withUploads(t)), bounded(t, 2*await.Timeout)
	c.start("n1", "a1")
	c.ready()
	n := c.nodes["n1"]
	foreign := uploadApp(ctx, t, n, "\xcf\xfa\xed\xfe"+strings.Repeat("\x00", 60))
	for _, spec := range []sup.Spec{
		{Name: "listed"}, {Name: "made", Strategy: sup.SimpleOneForOne, ChildTemplate: &sup.ChildSpec{Behavior: sup.ExecBehavior}},
	} {
		h, err := sup.Start(ctx, n, spec)
		succeed(t, err)
		start := func(d sup.Digest) (err error) {
			if command := (sup.ExecArgs{Bundle: d, Command: "./app"}); spec.ChildTemplate != nil {
				_, err = h.StartChildArgs(ctx, command)
			} else {
				_, err = h.StartChild(ctx, sup.ChildSpec{ID: "app", Behavior: sup.ExecBehavior, Args: sup.Args(command)})
			}
			return err
		}
		if err := start(foreign); err == nil || !strings.Contains(err.Error(), "built for macOS") {
			t.Errorf("%s: got %v", spec.Name, err)
		}
		d := uploadApp(ctx, t, n, sleepingApp+"#"+string(spec.Name))
		succeed(t, start(d))
		if !fileExists(c.tree("n1", d)) || !fileExists(c.tree("a1", d)) {
			t.Errorf("%s: a failover would wait for a download", spec.Name)
		}
	}
}

func TestDryRunChecksSecretVariables(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t, 1, 1, func(c *node.Config) { c.Exec.DenyEnv = []string{"LD_*"} }), bounded(t, 2*await.Timeout)
	c.start("n1", "a1")
	c.ready()
	n, command := c.nodes["n1"], sup.Args(sup.ExecArgs{Command: "/bin/sleep", Args: []string{"1000"}})
	_, err := n.PutSecret(ctx, "db", []byte("x"))
	succeed(t, err)
	spec := sup.Spec{Name: "pool", Children: []sup.ChildSpec{
		{ID: "good", Behavior: sup.ExecBehavior, Args: command, Secrets: map[string]string{"PASSWORD": "db"}},
		{ID: "bad", Behavior: sup.ExecBehavior, Args: command, Secrets: map[string]string{"LD_PRELOAD": "db"}},
	}}.WithDefaults()
	await.True(t, "both nodes refuse the variable", func() bool { // a slow node is left out of a check
		a, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryChanges, Supervisor: "pool", Manifest: &spec})
		succeed(t, err)
		return strings.Contains(strings.Join(a.Apart, ""), "pool/bad cannot start: each of a1, n1 reports: secrets sets the variable LD_PRELOAD")
	})
}

func TestBundlesFollowServerChanges(t *testing.T) {
	machine.SkipUnlessLong(t)
	t.Parallel()
	c, ctx := newCluster(t, 1, 1, nil), bounded(t, 2*await.Timeout)
	c.start("n1", "a1")
	c.ready()
	n := c.nodes["n1"]
	d, lost := uploadApp(ctx, t, n, sleepingApp), uploadApp(ctx, t, n, "lost")
	if err := applyApp(ctx, n, sup.ExecArgs{Bundle: d, Command: "./app"}); err == nil || !strings.Contains(err.Error(), "exec.uploads") {
		t.Errorf("a node without exec.uploads ran a bundle: %v", err)
	}
	succeed(t, os.Remove(c.archive("n1", lost)))
	await.True(t, "status reports the lost bundle", func() bool { return strings.Contains(strings.Join(n.Status().Bundles, ""), string(lost)) })
	info, err := n.AddServer(ctx, "a1")
	if err != nil || info.Role == "joining" || !fileExists(c.archive("a1", d)) {
		t.Fatalf("a1 must vote only with the bundle: %+v, %v", info, err)
	}
	uploadApp(ctx, t, n, "lost")
	if problems := n.Status().Bundles; len(problems) > 0 || !fileExists(c.archive("a1", lost)) {
		t.Errorf("an upload did not repair the bundle: %v", problems)
	}

	// A file in place of its store keeps a1 from fetching again.
	store := filepath.Dir(c.archive("a1", d))
	succeed(t, os.RemoveAll(store))
	succeed(t, os.WriteFile(store, nil, 0o600))
	if err := n.RemoveServer(ctx, "n1"); err == nil || !strings.Contains(err.Error(), "must first fetch bundle") {
		t.Errorf("the only server with the bundles was removed: %v", err)
	}
	if _, err := backend.Of(n).RenewBundle(ctx, d); code(err) != sup.CodeNodeUnreachable {
		t.Errorf("a bundle was acknowledged without a majority: %v", err)
	}
}

func TestDamagedArchiveIsFetchedAgain(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c, ctx := newCluster(t, 3, 0, nil), bounded(t, 2*await.Timeout)
	c.start("n1", "n2", "n3")
	c.ready()
	name := c.follower()
	d := uploadApp(ctx, t, c.nodes[name], sleepingApp)
	intact, err := os.ReadFile(c.archive(name, d))
	succeed(t, err)
	c.stop(name)
	succeed(t, os.WriteFile(c.archive(name, d), intact[:len(intact)/2], 0o600))
	c.start(name)
	await.True(t, "the archive is repaired", func() bool {
		got, _ := os.ReadFile(c.archive(name, d))
		return bytes.Equal(got, intact)
	})
}

func TestUnusedBundlesAreCollected(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	setBundleGrace(t, 500*time.Millisecond)
	c, ctx := newCluster(t, 1, 0, withUploads(t)), bounded(t, 2*await.Timeout)
	c.start("n1")
	c.ready()
	n := c.nodes["n1"]
	var revisions []sup.Digest
	for _, version := range []string{"#1", "#2", "#3"} {
		await.Nil(t, "the apply follows the upload in time", func() error {
			return applyApp(ctx, n, sup.ExecArgs{Bundle: uploadApp(ctx, t, n, sleepingApp+version), Command: "./app", Ready: &sup.Ready{After: 1e6}})
		})
		revisions = append(revisions, uploadApp(ctx, t, n, sleepingApp+version))
	}
	unused := uploadApp(ctx, t, n, "unused")
	await.True(t, "the unused archive and the oldest tree are deleted", func() bool {
		return !fileExists(c.archive("n1", unused)) && !fileExists(c.tree("n1", revisions[0]))
	})
	listed, err := backend.Of(n).Bundles(ctx)
	succeed(t, err)
	if len(listed) != 3 || slices.ContainsFunc(listed, func(b sup.BundleInfo) bool { return len(b.Servers) != 1 }) {
		t.Errorf("the bundles of all revisions must remain: %+v", listed)
	}
	if !fileExists(c.tree("n1", revisions[1])) || !fileExists(c.tree("n1", revisions[2])) {
		t.Error("the current or the previous tree was deleted")
	}
}

// setBundleGrace shortens the retention of unused bundles. The test must not be parallel.
func setBundleGrace(t *testing.T, d time.Duration) {
	previous := bundles.DefaultGrace
	bundles.DefaultGrace = d
	t.Cleanup(func() { bundles.DefaultGrace = previous })
}
