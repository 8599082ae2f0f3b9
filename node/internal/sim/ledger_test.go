package sim

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// A recreated template supervisor reuses its child IDs, but not for runs that were placed earlier.
func TestTemplateIDsRestart(t *testing.T) {
	for _, c := range []struct {
		placed uint64
		red    bool
	}{{placed: 19, red: true}, {placed: 21}} {
		w := newWorld(1, Options{})
		f := &clientSupervisor{w: w, name: "jobs", spec: sup.Spec{Strategy: sup.SimpleOneForOne}}
		first := &clientChild{f: f, key: sup.Key{Supervisor: f.name, Child: "child_1"}}
		f.kids, w.ledger.families[f.name] = []*clientChild{first}, f
		w.ledger.markTerminated(first, mark{index: 10}, "its termination was acknowledged")
		w.ledger.resetTemplateIDs(f, 20)
		red := func() (red bool) {
			defer func() { red = recover() != nil }()
			w.ledger.checkStart(&life{w: w, h: &host{w: w}, key: first.key, inc: sup.Incarnation{Gen: 1, Index: c.placed}})
			return
		}()
		if red != c.red {
			t.Errorf("placed at index %d, recreated at 20: violation = %t", c.placed, red)
		}
	}
}
