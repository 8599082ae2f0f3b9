package sim

import (
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// TestTemplateIDsRestart: a supervisor with a template that was made anew gives its ids once more, and none to what was placed before.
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
			t.Errorf("placed at index %d, made anew at 20: red is %t", c.placed, red)
		}
	}
}
