package volumes

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

var data = sup.Key{Supervisor: "app", Child: "data"}

func stageAt(t *testing.T, s *store, version uint64) string {
	id, _, err := s.stage(fsm.Volume{Key: data, Version: version}, func(string) error { return nil })
	must(t, err)
	return id
}

// expect has a store follow a record, and compares the states of the copies; "" means that one is gone.
func expect(t *testing.T, s *store, v fsm.Volume, want map[string]sup.CopyState) {
	t.Helper()
	v.Key, v.Node = data, "n1"
	reply, got := s.survey(surveyRequest{Volumes: []fsm.Volume{v}}), map[string]sup.CopyState{}
	for _, c := range reply.Copies {
		got[c.Copy.ID] = c.Copy.State
	}
	for id, state := range want {
		if got[id] != state || reply.Failure != "" {
			t.Errorf("after %+v, copy %s is %q, want %q; %s", v, id, got[id], state, reply.Failure)
		}
	}
}

func TestCopiesFollowTheirRecord(t *testing.T) {
	root := t.TempDir()
	s := newStore(root, "n1")
	a, loser := stageAt(t, s, 0), stageAt(t, s, 0)
	expect(t, s, fsm.Volume{}, map[string]sup.CopyState{a: sup.CopyStaged, loser: sup.CopyStaged}) // either may still be committed

	s = newStore(root, "n1") // the node died between the commit and the rename
	first := fsm.Volume{Copy: a, Version: 1}
	expect(t, s, first, map[string]sup.CopyState{a: sup.CopyActive, loser: ""})

	b := stageAt(t, s, 1)
	second := fsm.Volume{Copy: b, Retired: []string{a}, Version: 2}
	expect(t, s, second, map[string]sup.CopyState{a: sup.CopyRetired, b: sup.CopyActive})

	first.Version = 3 // a backup from before the import was restored
	expect(t, s, first, map[string]sup.CopyState{a: sup.CopyRetired, b: sup.CopyActive})

	_, err := s.follow(fsm.Volume{Key: data, Node: "n1", Copy: a, Retired: []string{b}, Version: 4}, override{Revive: true})
	must(t, err)
	expect(t, s, second, map[string]sup.CopyState{a: sup.CopyActive, b: sup.CopyRetired}) // a delayed survey

	must(t, s.emptyTrash())
	if left, _ := filepath.Glob(s.dir(data) + "/*" + trashSuffix); len(left) > 0 {
		t.Errorf("the trash still has %v", left)
	}
}

func TestRootIsNeverCreated(t *testing.T) {
	root := filepath.Join(t.TempDir(), "unmounted")
	_, _, err := newStore(root, "n1").stage(fsm.Volume{Key: data}, nil)
	if _, missing := os.Stat(root); err == nil || !strings.Contains(err.Error(), "exec.volumes") || missing == nil {
		t.Errorf("stage: %v; stat: %v", err, missing)
	}
}

func TestRestoredRecordDoesNotRetireACopyThatWasBoundAgain(t *testing.T) {
	s := newStore(t.TempDir(), "n1")
	a := stageAt(t, s, 0)
	expect(t, s, fsm.Volume{Copy: a, Version: 3}, map[string]sup.CopyState{a: sup.CopyActive})
	backup := fsm.Volume{Key: data, Copy: "bbbbbbbbbbbb", Retired: []string{a}, RetiredAt: map[string]uint64{a: 2}}
	for _, backup.Version = range []uint64{2, 9} { // the restored cluster goes on
		s = newStore(s.root, "n1")
		expect(t, s, backup, map[string]sup.CopyState{a: sup.CopyActive})
		c := newCensus([]*fsm.Node{{Name: "n1"}}, []*surveyReply{new(s.survey(surveyRequest{Volumes: []fsm.Volume{backup}}))})
		if why := c.ambiguity(backup); !strings.Contains(why, "several copies") {
			t.Errorf("version %d is blocked by %q", backup.Version, why)
		}
	}
	_, err := s.follow(backup, override{Retire: a})
	must(t, err)
	expect(t, s, backup, map[string]sup.CopyState{a: sup.CopyRetired})
}

func TestOlderFilesAreNotUsed(t *testing.T) {
	s := newStore(t.TempDir(), "n1")
	v := fsm.Volume{Key: data, Node: "n1", Copy: stageAt(t, s, 0), Version: 1}
	use := func() int64 {
		return unixNano(s.survey(surveyRequest{Volumes: []fsm.Volume{v}, Use: true}).Copies[0].Copy.LastUsed)
	}
	future := time.Now().Add(time.Hour).UnixNano() // the clock has gone back since
	must(t, writeUse(s.usePath(data, v.Copy), lastUse{1, future}, true))
	v.Used = use()
	must(t, writeUse(s.usePath(data, v.Copy), lastUse{1, future}, false))
	if _, err := s.locate(v); err == nil || use() != future {
		t.Errorf("the older files were used: %v", err)
	}
	_, err := s.follow(v, override{Revive: true})
	must(t, err)
	_, err = s.locate(v)
	must(t, err)
}

func TestOnlyAbandonedImportsAreDeleted(t *testing.T) {
	s := newStore(t.TempDir(), "n1")
	complete := stageAt(t, s, 0) // it may have been committed
	_, _, err := s.stage(fsm.Volume{Key: data}, func(dir string) error {
		must(t, os.WriteFile(filepath.Join(dir, "table"), nil, 0o600), s.emptyTrash())
		must(t, os.Remove(filepath.Join(dir, "table")))
		must(t, newStore(s.root, "n1").emptyTrash()) // the node has crashed here
		if left, _ := os.ReadDir(s.dir(data)); len(left) != 1 || !strings.HasPrefix(left[0].Name(), complete) {
			t.Errorf("after a restart, the volume has %v", left)
		}
		return nil
	})
	if err == nil {
		t.Error("a deleted copy was staged")
	}
}

func TestSizesCountBlocksOnce(t *testing.T) {
	needSparseFiles(t)
	dir, s := t.TempDir(), newSizes()
	at := func(name string) string { return filepath.Join(dir, name) }
	must(t, os.WriteFile(at("a"), []byte(rand.Text()), 0o600), os.Truncate(at("a"), 1<<30))
	contents := make([]byte, 1<<20)
	rand.Read(contents)
	must(t, os.WriteFile(at("b"), contents, 0o600), os.Link(at("b"), at("c")))
	s.update(t.Context(), []string{dir})
	if got := s.known[dir].bytes; got < 1<<20 || got >= 2<<20 {
		t.Errorf("got %d bytes, want a little over 1 MiB", got)
	}
}
