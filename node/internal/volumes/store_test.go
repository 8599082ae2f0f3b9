package volumes

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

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
	if left, _ := os.ReadDir(s.path(trashDir)); len(left) > 0 {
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
