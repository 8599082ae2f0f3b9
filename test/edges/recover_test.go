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
)

// recovered runs a recovery that must succeed, and returns what it said.
func recovered(t *testing.T, args ...string) string {
	t.Helper()
	status, out, said := supnode(t, append([]string{"raft", "recover", "--yes"}, args...)...)
	if status != 0 {
		t.Fatalf("status %d: %s%s", status, out, said)
	}
	return out
}

func (w *town) check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v\n%v", err, w.tails())
	}
}

// endsSaying waits for a node that ends by itself.
func (w *town) endsSaying(t *testing.T, name string, words ...string) {
	t.Helper()
	status, err := w.Node(name).Wait(within(t))
	w.check(t, err)
	if status != 1 {
		t.Errorf("%s ended with status %d", name, status)
	}
	wantWords(t, w.Node(name).Tail(30), words...)
}

// runs waits until a node answers, whether it has a leader or not.
func (w *town) runs(t *testing.T, name string) {
	t.Helper()
	await.Nil(t, name+" to run", func() error {
		_, err := w.Node(name).Status(within(t))
		return err
	})
}

// has waits until a node's API shows exactly these supervisors.
func (w *town) has(t *testing.T, node string, names ...string) {
	t.Helper()
	await.Nil(t, fmt.Sprintf("%s to have %v", node, names), func() error {
		status, out, said := supnode(t, "sup", "list", "-o", "json", "--addr", w.url(node, ""), "--timeout", "2s")
		if status != 0 {
			return fmt.Errorf("%s", said)
		}
		for _, name := range []string{"steady", "later"} {
			if strings.Contains(out, fmt.Sprintf("%q", name)) != slices.Contains(names, name) {
				return fmt.Errorf("%s", out)
			}
		}
		return nil
	})
}

// comeBackEmptied has servers join with new disks.
func (w *town) comeBackEmptied(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		w.check(t, os.RemoveAll(w.Node(name).Data))
		w.check(t, w.Node(name).Start())
		await.Nil(t, name+" to be replaced", func() error {
			if status, out, said := supnode(t, "servers", "replace", name, "--addr", w.url("n1", "")); status != 0 {
				return fmt.Errorf("%s%s", out, said)
			}
			return nil
		})
	}
	w.check(t, w.Ready(within(t)))
	if _, out, said := supnode(t, "servers", "list", "--addr", w.url("n1", "")); strings.Count(out, "follower") != 2 || strings.Count(out, " up ") != 3 {
		t.Errorf("%s%s", out, said)
	}
}

func (w *town) killAll(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		w.check(t, w.Node(name).Kill())
	}
}

// C1, C3: a majority is lost. A server that was called lost and is not ends the recovery, which can be taken back; the disks of the
// former majority are refused for good; emptied servers join.
func TestPermanentQuorumLoss(t *testing.T) {
	t.Parallel()
	w := startTown(t, nil)
	data := w.Node("n1").Data
	status, _, said := supnode(t, "raft", "recover", data, "--lost", "n2,n3", "--yes")
	if status != 1 {
		t.Errorf("status %d while it runs", status)
	}
	wantWords(t, said, "in use by process")
	w.killAll(t, "n1", "n2", "n3")

	for _, lost := range []string{"n2", "n2,n4", "n1,n2,n3"} {
		if status, _, said = supnode(t, "raft", "recover", data, "--lost", lost, "--yes"); status != 1 {
			t.Errorf("--lost %s: status %d", lost, status)
		}
		wantWords(t, said, "the servers other than n1 are n2,n3: list them all with --lost")
	}
	status, out, said := supnode(t, "raft", "recover", data, "--lost", "n2,n3") // nobody says yes
	if status != 1 {
		t.Errorf("status %d", status)
	}
	wantWords(t, out+said, "The log of n1 ends at term", "Later writes acknowledged by n2 and n3 will be lost", "nothing was changed")

	// n2 is not lost. What root does belongs to the node's own user all the same.
	w.check(t, filepath.WalkDir(data, func(path string, _ fs.DirEntry, err error) error {
		if err == nil && os.Getuid() == 0 {
			err = os.Chown(path, 1234, 1234)
		}
		return err
	}))
	w.check(t, w.Node("n2").Start())
	w.runs(t, "n2")
	out = recovered(t, data, "--lost", "n2,n3")
	if is, err := os.Stat(filepath.Join(data, "raft", "raft.db")); err != nil || os.Getuid() == 0 && is.Sys().(*syscall.Stat_t).Uid != 1234 {
		t.Errorf("%+v, %v", is, err)
	}
	w.check(t, w.Node("n1").Start())
	w.endsSaying(t, "n1", "n2 was declared lost but is reachable", "undo the recovery")
	kept, err := filepath.Glob(filepath.Join(data, "raft-before-recovery-*"))
	if err != nil || len(kept) != 1 || !strings.Contains(out, kept[0]) {
		t.Fatalf("%v, %v; it said\n%s", kept, err, out)
	}
	w.check(t, os.RemoveAll(filepath.Join(data, "raft")))
	w.check(t, os.Rename(kept[0], filepath.Join(data, "raft")))
	w.check(t, w.Node("n1").Start())
	w.has(t, "n1", "steady")
	w.killAll(t, "n1", "n2")

	// Now they are.
	recovered(t, data, "--lost", "n3,n2")
	w.check(t, w.Node("n1").Start())
	w.has(t, "n1", "steady")

	// The former majority comes back, and may not go on by itself either.
	for _, name := range []string{"n2", "n3"} {
		w.check(t, w.Node(name).Start())
	}
	for _, name := range []string{"n2", "n3"} {
		w.endsSaying(t, name, "was recovered without it", "supnode servers replace "+name)
	}
	w.killAll(t, "n1")
	w.check(t, w.Node("n2").Start())
	w.endsSaying(t, "n2", "was recovered without it")
	w.check(t, w.Node("n1").Start())
	w.comeBackEmptied(t, "n2", "n3")
	w.has(t, "n3", "steady")
}

// C4: a backup is put back on one server, whose disk may be new, with what children have kept (S60). One that is damaged changes nothing.
func TestBackupIsRestored(t *testing.T) {
	t.Parallel()
	w := startTown(t, nil)
	file, kept := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "kept")
	put(t, kept, "the last id is 7")
	if status, _, said := supnode(t, "children", "checkpoint", "put", "steady", "c1", kept, "--addr", w.url("n2", "")); status != 0 {
		t.Fatal(said)
	}
	if status, _, said := supnode(t, "snapshot", "save", file, "--addr", w.url("n2", "")); status != 0 {
		t.Fatal(said)
	}
	w.check(t, w.client.StartSupervisor(within(t), map[string]any{"name": "later"}, "later"))
	w.has(t, "n1", "steady", "later")
	w.killAll(t, "n1", "n2", "n3")
	data := w.Node("n1").Data
	whole, err := os.ReadFile(file)
	w.check(t, err)
	damaged := file + "-damaged"
	put(t, damaged, string(whole[:len(whole)/2]))
	status, _, said := supnode(t, "raft", "recover", data, "--from", damaged, "--yes")
	if status != 1 {
		t.Errorf("status %d", status)
	}
	wantWords(t, said, "cannot restore "+damaged)
	for _, name := range []string{"n1", "n2"} {
		w.check(t, w.Node(name).Start())
	}
	w.has(t, "n1", "steady", "later")
	w.killAll(t, "n1", "n2")

	w.check(t, os.RemoveAll(data))
	status, _, said = supnode(t, "raft", "recover", data, "--from", file, "--yes")
	if _, err := os.Stat(data); status != 1 || !os.IsNotExist(err) {
		t.Errorf("status %d, %v", status, err)
	}
	wantWords(t, said, "--node")
	status, _, said = supnode(t, "raft", "recover", data, "--from", file, "--node", "n1") // nobody says yes
	if _, err := os.Stat(data); status != 1 || !os.IsNotExist(err) {
		t.Errorf("status %d, %v", status, err)
	}
	wantWords(t, said, "nothing was changed")
	out := recovered(t, data, "--from", file, "--node", "n1")
	wantWords(t, out, "All changes made after the backup will be lost", "n2 and n3 must be stopped")
	w.check(t, w.Node("n3").Start())
	w.runs(t, "n3")
	w.check(t, w.Node("n1").Start())
	w.endsSaying(t, "n1", "n3 was declared lost but is reachable")
	w.killAll(t, "n3")
	w.check(t, w.Node("n1").Start())
	w.has(t, "n1", "steady")
	if _, out, said := supnode(t, "children", "checkpoint", "get", "steady", "c1", "--addr", w.url("n1", "")); out != "the last id is 7" {
		t.Errorf("what a child had kept is %q: %s", out, said)
	}
	w.comeBackEmptied(t, "n2", "n3")

	// Two disks are gone at once: whoever is asked says what is left to do.
	w.killAll(t, "n2", "n3")
	for _, name := range []string{"n2", "n3"} {
		w.check(t, os.RemoveAll(w.Node(name).Data))
		w.check(t, w.Node(name).Start())
	}
	for _, name := range w.Names() {
		await.Nil(t, name+" to say that a majority is lost", func() error {
			a, err := try(t.Context(), "GET", w.url(name, "/readyz"), "")
			if err == nil && (a.status != 503 || !strings.Contains(a.body, "`supnode raft recover`")) {
				err = fmt.Errorf("%d %s", a.status, a.body)
			}
			return err
		})
	}
}
