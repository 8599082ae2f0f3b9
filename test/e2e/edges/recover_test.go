//go:build integration

package edges

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/supnode/supnode/test/await"
	"github.com/supnode/supnode/test/machine"
)

// recovered runs a recovery that must succeed, and returns its output.
func recovered(t *testing.T, args ...string) string {
	t.Helper()
	status, out, output := supnode(t, append([]string{"raft", "recover", "--yes"}, args...)...)
	if status != 0 {
		t.Fatalf("status %d: %s%s", status, out, output)
	}
	return out
}

func (w *testCluster) check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v\n%v", err, w.tails())
	}
}

// startToExit starts nodes that are going to exit on their own.
func (w *testCluster) startToExit(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		w.Node(name).ExpectExit()
		w.check(t, w.Node(name).Start())
	}
}

// awaitExit waits for a node to exit on its own, and checks its output.
func (w *testCluster) awaitExit(t *testing.T, name string, words ...string) {
	t.Helper()
	status, err := w.Node(name).Wait(within(t))
	w.check(t, err)
	if status != 1 {
		t.Errorf("%s exited with status %d", name, status)
	}
	wantOutput(t, w.Node(name).Tail(30), words...)
}

// runs waits until a node answers, whether it has a leader or not.
func (w *testCluster) runs(t *testing.T, name string) {
	t.Helper()
	await.Nil(t, name+" to run", func() error {
		_, err := w.Node(name).Status(within(t))
		return err
	})
}

// has waits until a node's API shows exactly these supervisors.
func (w *testCluster) has(t *testing.T, node string, names ...string) {
	t.Helper()
	await.Nil(t, fmt.Sprintf("%s to have %v", node, names), func() error {
		status, out, output := supnode(t, "sup", "list", "-o", "json", "--addr", w.url(node, ""), "--timeout", "2s")
		if status != 0 {
			return fmt.Errorf("%s", output)
		}
		for _, name := range []string{"steady", "later"} {
			if strings.Contains(out, fmt.Sprintf("%q", name)) != slices.Contains(names, name) {
				return fmt.Errorf("%s", out)
			}
		}
		return nil
	})
}

// rejoinEmpty rejoins servers with empty disks.
func (w *testCluster) rejoinEmpty(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		w.check(t, os.RemoveAll(w.Node(name).Data))
		w.check(t, w.Node(name).Start())
		await.Nil(t, name+" to be replaced", func() error {
			if status, out, output := supnode(t, "servers", "replace", name, "--addr", w.url("n1", "")); status != 0 {
				return fmt.Errorf("%s%s", out, output)
			}
			return nil
		})
	}
	w.check(t, w.Ready(within(t)))
	if _, out, output := supnode(t, "servers", "list", "--addr", w.url("n1", "")); strings.Count(out, "follower") != 2 || strings.Count(out, " up ") != 3 {
		t.Errorf("%s%s", out, output)
	}
}

func (w *testCluster) killAll(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		w.check(t, w.Node(name).Kill())
	}
}

// After a majority is lost (Q1, Q3), a recovery stops if a server that was declared lost is
// reachable, and can then be undone. The lost servers' old disks are refused permanently, but they
// can rejoin with empty ones.
func TestPermanentQuorumLoss(t *testing.T) {
	t.Parallel()
	w := startCluster(t, nil)
	data := w.Node("n1").Data
	status, _, output := supnode(t, "raft", "recover", data, "--lost", "n2,n3", "--yes")
	if status != 1 {
		t.Errorf("status %d while it runs", status)
	}
	wantOutput(t, output, "in use by process")
	w.killAll(t, "n1", "n2", "n3")

	for _, lost := range []string{"n2", "n2,n4", "n1,n2,n3"} {
		if status, _, output = supnode(t, "raft", "recover", data, "--lost", lost, "--yes"); status != 1 {
			t.Errorf("--lost %s: status %d", lost, status)
		}
		wantOutput(t, output, "the servers other than n1 are n2,n3: list them all with --lost")
	}
	status, out, output := supnode(t, "raft", "recover", data, "--lost", "n2,n3") // without confirmation
	if status != 1 {
		t.Errorf("status %d", status)
	}
	wantOutput(t, out+output, "The log of n1 ends at term", "Later writes acknowledged by n2 and n3 will be lost", "nothing was changed")

	// n2 is not really lost. Files that root creates must belong to the node's user.
	w.check(t, filepath.WalkDir(data, func(path string, _ fs.DirEntry, err error) error {
		if err == nil && machine.CanUseOtherUsers() {
			err = os.Chown(path, 1234, 1234)
		}
		return err
	}))
	w.check(t, w.Node("n2").Start())
	w.runs(t, "n2")
	out = recovered(t, data, "--lost", "n2,n3")
	if is, err := os.Stat(filepath.Join(data, "raft", "raft.db")); err != nil || machine.CanUseOtherUsers() && is.Sys().(*syscall.Stat_t).Uid != 1234 {
		t.Errorf("%+v, %v", is, err)
	}
	w.startToExit(t, "n1")
	w.awaitExit(t, "n1", "n2 was declared lost but is reachable", "undo the recovery")
	kept, err := filepath.Glob(filepath.Join(data, "raft-before-recovery-*"))
	if err != nil || len(kept) != 1 || !strings.Contains(out, kept[0]) {
		t.Fatalf("%v, %v; output:\n%s", kept, err, out)
	}
	w.check(t, os.RemoveAll(filepath.Join(data, "raft")))
	w.check(t, os.Rename(kept[0], filepath.Join(data, "raft")))
	w.check(t, w.Node("n1").Start())
	w.has(t, "n1", "steady")
	w.killAll(t, "n1", "n2")

	// Now both are really lost.
	recovered(t, data, "--lost", "n3,n2")
	w.check(t, w.Node("n1").Start())
	w.has(t, "n1", "steady")

	// The previous majority returns, and must not resume on its own.
	w.startToExit(t, "n2", "n3")
	for _, name := range []string{"n2", "n3"} {
		w.awaitExit(t, name, "was recovered without it", "supnode servers replace "+name)
	}
	w.killAll(t, "n1")
	w.startToExit(t, "n2")
	w.awaitExit(t, "n2", "was recovered without it")
	w.check(t, w.Node("n1").Start())
	w.rejoinEmpty(t, "n2", "n3")
	w.has(t, "n3", "steady")
}

// A backup, including checkpoints, is restored on one server, whose disk may be new (Q4, S60). A
// damaged backup changes nothing.
func TestBackupIsRestored(t *testing.T) {
	t.Parallel()
	w := startCluster(t, nil)
	file, kept := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "kept")
	put(t, kept, "the last id is 7")
	if status, _, output := supnode(t, "children", "checkpoint", "put", "steady", "c1", kept, "--addr", w.url("n2", "")); status != 0 {
		t.Fatal(output)
	}
	if status, _, output := supnode(t, "snapshot", "save", file, "--addr", w.url("n2", "")); status != 0 {
		t.Fatal(output)
	}
	w.check(t, w.client.StartSupervisor(within(t), map[string]any{"name": "later"}, "later"))
	w.has(t, "n1", "steady", "later")
	w.killAll(t, "n1", "n2", "n3")
	data := w.Node("n1").Data
	whole, err := os.ReadFile(file)
	w.check(t, err)
	damaged := file + "-damaged"
	put(t, damaged, string(whole[:len(whole)/2]))
	status, _, output := supnode(t, "raft", "recover", data, "--from", damaged, "--yes")
	if status != 1 {
		t.Errorf("status %d", status)
	}
	wantOutput(t, output, "cannot restore "+damaged)
	for _, name := range []string{"n1", "n2"} {
		w.check(t, w.Node(name).Start())
	}
	w.has(t, "n1", "steady", "later")
	w.killAll(t, "n1", "n2")

	w.check(t, os.RemoveAll(data))
	status, _, output = supnode(t, "raft", "recover", data, "--from", file, "--yes")
	if _, err := os.Stat(data); status != 1 || !os.IsNotExist(err) {
		t.Errorf("status %d, %v", status, err)
	}
	wantOutput(t, output, "--node")
	status, _, output = supnode(t, "raft", "recover", data, "--from", file, "--node", "n1") // without confirmation
	if _, err := os.Stat(data); status != 1 || !os.IsNotExist(err) {
		t.Errorf("status %d, %v", status, err)
	}
	wantOutput(t, output, "nothing was changed")
	out := recovered(t, data, "--from", file, "--node", "n1")
	wantOutput(t, out, "All changes made after the snapshot will be lost", "n2 and n3 must be stopped")
	w.check(t, w.Node("n3").Start())
	w.runs(t, "n3")
	w.startToExit(t, "n1")
	w.awaitExit(t, "n1", "n3 was declared lost but is reachable", "supnode servers replace n1")
	w.killAll(t, "n3")
	w.check(t, w.Node("n1").Start())
	w.has(t, "n1", "steady")
	if _, out, output := supnode(t, "children", "checkpoint", "get", "steady", "c1", "--addr", w.url("n1", "")); out != "the last id is 7" {
		t.Errorf("checkpoint = %q: %s", out, output)
	}
	w.rejoinEmpty(t, "n2", "n3")

	// When two disks are lost at once, every node explains how to recover.
	w.killAll(t, "n2", "n3")
	for _, name := range []string{"n2", "n3"} {
		w.check(t, os.RemoveAll(w.Node(name).Data))
		w.check(t, w.Node(name).Start())
	}
	for _, name := range w.Names() {
		await.Nil(t, name+" to report the lost majority", func() error {
			a, err := try(t.Context(), "GET", w.url(name, "/readyz"), "")
			if err == nil && (a.status != 503 || !strings.Contains(a.body, "`supnode raft recover`")) {
				err = fmt.Errorf("%d %s", a.status, a.body)
			}
			return err
		})
	}
}
