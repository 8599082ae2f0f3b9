package fsm

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	sup "github.com/supnode/supnode/supervisor"
)

// The census matches a count of the views at every level of a tree.
func TestCensusAgreesWithViews(t *testing.T) {
	w := newWorld(t)
	w.register("n1", "exec")
	tree := childOf("db{;d1,deep{;e1}}").WithDefaults()
	w.apply(Command{StartSupervisor: &StartSupervisor{Spec: spec("pool", child("w1", sup.Permanent), child("w2", sup.Temporary), tree), Home: "n1"}})
	w.settle()
	third := child("w3", sup.Permanent)
	w.ask(Command{StartChild: &StartChild{Supervisor: "pool", Spec: &third}})
	s := w.s
	want := map[string]int{}
	for v := range s.Supervisors() {
		infos, _ := s.Children(v.Name, "", 1<<20, nil)
		for _, i := range infos {
			want[string(i.Status)]++
		}
	}
	got := map[string]int{}
	for status, n := range s.Census().Children {
		got[string(status)] = n
	}
	switch diff := cmp.Diff(want, got); {
	case diff != "":
		t.Errorf("the census differs from the views (-views +census):\n%s", diff)
	case len(want) == 0:
		t.Error("the views list no children, want some to compare")
	}
}

func TestCensusCountsMovingChildren(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	w.apply(Command{StartSupervisor: &StartSupervisor{Spec: spec("pool", child("w1", sup.Permanent), child("w2", sup.Temporary), child("w3", sup.Permanent)), Home: "n1"}})
	w.settle()
	w.register("n2")
	w.ask(Command{Drain: &Drain{Node: "n1"}})
	c := w.s.Child(key("pool", "w1"))
	w.apply(Command{Move: &Move{Key: c.Key, Inc: c.Inc}})
	if got := w.s.Census(); got.Moving != 1 || got.ToMove != 2 {
		t.Errorf("the census counts %d children as moving and %d as still to move, want 1 and 2",
			got.Moving, got.ToMove)
	}
}
