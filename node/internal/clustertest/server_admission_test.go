//go:build linux

package clustertest

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

var appKey = sup.Key{Supervisor: "pool", Child: "app"}

func appSpec(command sup.ExecArgs) sup.Spec {
	return sup.Spec{Name: "pool", Children: []sup.ChildSpec{{ID: "app", Behavior: sup.ExecBehavior, Args: sup.Args(command)}}}
}

// wantRefusal expects a request to fail without touching the running child.
func wantRefusal(ctx context.Context, t *testing.T, n *node.Node, want string, request func() error) {
	t.Helper()
	before, err := n.Child(ctx, appKey)
	succeed(t, err)
	if err := request(); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
	if after, err := n.Child(ctx, appKey); err != nil || after.Incarnation != before.Incarnation || after.Status != sup.StatusRunning {
		t.Errorf("the child was stopped: %+v, %v", after, err)
	}
}

// wantApplyRefused is wantRefusal for an apply and its dry run.
func wantApplyRefused(ctx context.Context, t *testing.T, n *node.Node, want string, spec sup.Spec) {
	t.Helper()
	a, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryChanges, Manifest: complete(spec), PullImages: true})
	if err != nil || a.Fails == nil || !strings.Contains(a.Fails.Detail, want) {
		t.Errorf("dry run: got %v, %v, want %q", a.Fails, err, want)
	}
	wantRefusal(ctx, t, n, want, func() error { _, err := n.ApplyManifest(ctx, spec); return err })
}

func TestChildIsNotStoppedForStartThatMustFail(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t, 1, 0, withUploads(t)), bounded(t, await.Timeout)
	c.start("n1")
	c.ready()
	n, envFile := c.nodes["n1"], filepath.Join(t.TempDir(), "env")
	succeed(t, os.WriteFile(envFile, []byte("FROM_FILE=1\n"), 0o600))
	_, err := n.PutSecret(ctx, "db", []byte("x"))
	succeed(t, err)
	withTemplate := func(text string) sup.Spec {
		spec := appSpec(sup.ExecArgs{Command: "/bin/sleep", Args: []string{"1000"}, EnvFile: []string{envFile}, Files: map[string]sup.File{
			"inline": {Content: &text, Expand: true},
			"app":    {From: uploadApp(ctx, t, n, text), Expand: true},
			"key":    {Secret: "db"},
		}})
		spec.Children[0].Port, spec.Children[0].Secrets = 8080, map[string]string{"PASSWORD": "db"}
		return spec
	}
	for _, text := range []string{"", "${PORT} ${PASSWORD} ${FROM_FILE} ${FILES_DIR} ${SUPNODE_NODE} $${LITERAL}"} {
		_, err = n.ApplyManifest(ctx, withTemplate(text))
		succeed(t, err)
	}
	wantApplyRefused(ctx, t, n, `the variable "PROT" is not defined`, withTemplate("${PROT}"))

	absent := appSpec(sup.ExecArgs{Bundle: sup.Digest(sup.DigestPrefix + strings.Repeat("0", 64)), Command: "./app"})
	a, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryChanges, Manifest: complete(absent), PullImages: true})
	if err != nil || len(a.Apart) != len(a.ApartKinds) || !slices.Contains(a.ApartKinds, "missing_bundle") {
		t.Errorf("warnings %q have the kinds %q: %v", a.Apart, a.ApartKinds, err)
	}

	restart := func() error { return n.RestartChild(ctx, appKey) }
	rotate := func() error { _, err := n.RollingRestart(ctx, "pool", sup.RestartOptions{Secret: "db"}); return err }
	_, err = n.PutSecret(ctx, "db", []byte("a\x00b"))
	succeed(t, err)
	wantRefusal(ctx, t, n, "NUL byte", rotate)
	_, err = n.RevertSecret(ctx, "db")
	succeed(t, err)
	succeed(t, restart())

	succeed(t, os.Remove(envFile))
	wantRefusal(ctx, t, n, "does not exist on this node", restart)
	wantRefusal(ctx, t, n, "does not exist on this node", rotate)
}

func TestBundleThatNoNodeCanUnpackIsRefused(t *testing.T) {
	t.Parallel()
	cache := machine.MountTmpfs(t, t.TempDir(), "size=20m")
	c, ctx := newCluster(t, 1, 0, func(c *node.Config) { c.Exec.Uploads = cache }), bounded(t, await.Timeout)
	c.start("n1")
	c.ready()
	n := c.nodes["n1"]
	succeed(t, applyApp(ctx, n, sup.ExecArgs{Bundle: uploadApp(ctx, t, n, sleepingApp), Command: "./app"}))
	large := uploadApp(ctx, t, n, sleepingApp+strings.Repeat("#", 21<<20))
	wantApplyRefused(ctx, t, n, "space", appSpec(sup.ExecArgs{Bundle: large, Command: "./app"}))
}

func TestResumeChecksPublishedPorts(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	t.Parallel()
	c, ctx := newCluster(t, 1, 0, nil), bounded(t, await.Timeout)
	c.start("n1")
	c.ready()
	n, addr, spec := c.nodes["n1"], machine.Addrs(1)[0], appSpec(sup.ExecArgs{Command: "/bin/sleep", Args: []string{"1000"}})
	spec.Children[0].Port, spec.Children[0].Publish = 8080, sup.Publish{{Listen: sup.ListenAddr(addr)}}
	_, err := n.ApplyManifest(ctx, spec)
	succeed(t, err)
	succeed(t, n.StopSupervisor(ctx, "pool", ""))
	var other net.Listener
	await.True(t, "the port is closed", func() bool { return len(n.Ports(ctx)) == 0 })
	await.True(t, "the port is free", func() bool { other, err = net.Listen("tcp", addr); return err == nil })
	defer other.Close()
	resume := fsm.Command{ResumeSupervisor: &fsm.ResumeSupervisor{Name: "pool"}}
	if _, err := backend.Of(n).Do(ctx, resume, ""); err == nil || !strings.Contains(err.Error(), "cannot listen on "+addr) {
		t.Errorf("got %v", err)
	}
}

func TestDrainKeepsChildWhoseSecretVariableIsForbiddenElsewhere(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t, 1, 1, func(c *node.Config) {
		if c.Name == "n1" {
			c.Exec.DenyEnv = []string{"PASSWORD"}
		}
	}), bounded(t, await.Timeout)
	c.start("n1", "a1")
	c.ready()
	n, spec := c.nodes["n1"], appSpec(sup.ExecArgs{Command: "/bin/sleep", Args: []string{"1000"}})
	_, err := n.PutSecret(ctx, "db", []byte("x"))
	succeed(t, err)
	spec.Children[0].Secrets = map[string]string{"PASSWORD": "db"}
	_, err = n.ApplyManifest(ctx, spec)
	succeed(t, err)
	before, err := n.Child(ctx, appKey)
	succeed(t, err)
	_, err = backend.Of(n).Do(ctx, fsm.Command{Drain: &fsm.Drain{Node: "a1"}}, "")
	succeed(t, err)
	await.True(t, "the drain decides", func() bool {
		a, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryNode, Node: "a1"})
		return err == nil && (len(a.Node.Staying) > 0 || a.Node.ChildCount == 0)
	})
	if after, err := n.Child(ctx, appKey); err != nil || after.Incarnation != before.Incarnation {
		t.Errorf("the child was stopped: %+v, %v", after, err)
	}
}
