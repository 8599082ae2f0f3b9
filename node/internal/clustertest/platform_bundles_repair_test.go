//go:build integration

package clustertest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/host/diskspace"
	"github.com/supnode/supnode/node"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// rot changes a byte of a file as a failing disk would, without a new size or time.
func rot(t *testing.T, path string) (intact []byte) {
	t.Helper()
	info, err := os.Stat(path)
	succeed(t, err)
	intact, err = os.ReadFile(path)
	succeed(t, err)
	damaged := bytes.Clone(intact)
	damaged[len(damaged)/2] ^= 0xff
	succeed(t, os.WriteFile(path, damaged, 0o600))
	succeed(t, os.Chtimes(path, info.ModTime(), info.ModTime()))
	return intact
}

func quickApp(d sup.Digest) sup.ExecArgs {
	return sup.ExecArgs{Bundle: d, Command: "./app", Ready: &sup.Ready{After: 1e6}}
}

func awaitApp(ctx context.Context, t *testing.T, n *node.Node, butNot int) (pid int) {
	t.Helper()
	await.True(t, "the child runs", func() bool {
		a, err := backend.Of(n).Read(ctx, backend.Query{Kind: backend.QueryChild, Supervisor: "pool", Child: "app"})
		if err == nil && a.Child.Status == sup.StatusRunning {
			pid = a.Child.PID
		}
		return pid != 0 && pid != butNot
	})
	return pid
}

func TestArchiveIsRepairedOnARunningServer(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t, 3, 0, nil), bounded(t, 2*await.Timeout)
	c.start("n1", "n2", "n3")
	c.ready()
	n := c.nodes["n1"]
	d := uploadApp(ctx, t, n, sleepingApp)
	await.True(t, "every server has it", func() bool { return fileExists(c.archive("n2", d)) && fileExists(c.archive("n3", d)) })

	intact := rot(t, c.archive("n1", d))
	f, err := backend.Of(n).OpenBundle(ctx, d)
	succeed(t, err)
	defer f.Close()
	if got, _ := io.ReadAll(f); !bytes.Equal(got, intact) {
		t.Error("a backup would get the damaged archive")
	}

	succeed(t, os.Truncate(c.archive("n2", d), 10))
	await.True(t, "a modified archive is repaired without a request", func() bool {
		got, _ := os.ReadFile(c.archive("n2", d))
		return bytes.Equal(got, intact)
	})

	for name := range c.nodes {
		rot(t, c.archive(name, d))
	}
	if _, err := backend.Of(n).RenewBundle(ctx, d); code(err) != sup.CodeNodeUnreachable {
		t.Errorf("the client is not asked to upload the files again: %v", err)
	}
}

func TestTreeIsRepairedBeforeAStart(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t, 1, 0, withUploads(t)), bounded(t, 2*await.Timeout)
	c.start("n1")
	c.ready()
	n := c.nodes["n1"]
	d := uploadApp(ctx, t, n, sleepingApp)
	succeed(t, applyApp(ctx, n, quickApp(d)))
	pid := awaitApp(ctx, t, n, 0)
	succeed(t, os.Remove(c.tree("n1", d)+"/app"))
	_, err := backend.Of(n).Do(ctx, fsm.Command{RestartChild: &fsm.RestartChild{Key: sup.Key{Supervisor: "pool", Child: "app"}, Now: true}}, "")
	succeed(t, err)
	awaitApp(ctx, t, n, pid)
}

func TestAgentThatCannotUnpackABundleIsAProblem(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t, 1, 1, withUploads(t)), bounded(t, 2*await.Timeout)
	c.start("n1")
	c.ready()
	n := c.nodes["n1"]
	d := uploadApp(ctx, t, n, sleepingApp)
	succeed(t, applyApp(ctx, n, quickApp(d)))
	rot(t, c.archive("n1", d))
	c.start("a1")
	await.True(t, "both nodes report the lost bundle", func() bool {
		return problemCount(t, n, "bundle") == 1 && problemCount(t, c.nodes["a1"], "bundle") > 0
	})
}

func TestNearlyFullDisk(t *testing.T) {
	t.Parallel()
	disk := machine.MountTmpfs(t, filepath.Join(t.TempDir(), "disk"), "size=10m,mode=755")
	c, ctx := newCluster(t, 1, 0, func(c *node.Config) { c.Exec.Uploads = disk }), bounded(t, 2*await.Timeout)
	c.start("n1")
	c.ready()
	n := c.nodes["n1"]
	var releases []sup.Digest
	for i := range 5 {
		d := uploadApp(ctx, t, n, fmt.Sprint(sleepingApp, i, strings.Repeat("#", 5<<19)))
		succeed(t, applyApp(ctx, n, quickApp(d)))
		releases = append(releases, d)
	}
	if !fileExists(c.tree("n1", releases[3])) {
		t.Error("the previous release was deleted before older ones")
	}

	// The host restarts, and other files leave too little for a new release.
	c.stop("n1")
	succeed(t, os.RemoveAll(disk+"/n1"))
	usage, err := diskspace.Measure(disk)
	succeed(t, err)
	succeed(t, os.WriteFile(disk+"/other", make([]byte, usage.Free-5<<19-usage.Total/30), 0o600))
	c.start("n1")
	await.True(t, "the files are unpacked again", func() bool { return fileExists(c.tree("n1", releases[4])) })
	awaitApp(ctx, t, c.nodes["n1"], 0)
}

func TestDeletedBundleLeavesEveryNode(t *testing.T) {
	t.Parallel()
	c, ctx := newCluster(t, 3, 1, withUploads(t)), bounded(t, 2*await.Timeout)
	c.start("n1", "n2", "n3", "a1")
	c.ready()
	n := c.nodes["a1"]
	mistake := uploadApp(ctx, t, n, sleepingApp+"# password")
	succeed(t, applyApp(ctx, n, quickApp(mistake)))
	if _, err := backend.Of(n).DeleteBundle(ctx, mistake); code(err) != sup.CodeConflict || !strings.Contains(err.Error(), "supervisor pool") {
		t.Errorf("a bundle in use: %v", err)
	}
	succeed(t, applyApp(ctx, n, quickApp(uploadApp(ctx, t, n, sleepingApp))))
	if remaining, err := backend.Of(n).DeleteBundle(ctx, mistake); err != nil || len(remaining) > 0 {
		t.Fatalf("got %v and %v", remaining, err)
	}
	for name := range c.nodes {
		if fileExists(c.archive(name, mistake)) || fileExists(c.tree(name, mistake)) {
			t.Errorf("%s still has the files", name)
		}
	}
	pid := awaitApp(ctx, t, n, 0)
	rollback := fsm.Command{Rollback: &fsm.Rollback{Name: "pool", Revision: 1}}
	if _, err := backend.Of(n).Do(ctx, rollback, ""); err == nil || !strings.Contains(err.Error(), "was deleted") || awaitApp(ctx, t, n, 0) != pid {
		t.Errorf("a rollback to the deleted bundle: %v", err)
	}
	uploadApp(ctx, t, n, sleepingApp+"# password")
	_, err := backend.Of(n).Do(ctx, rollback, "")
	succeed(t, err)
}
