package fsm

import (
	"reflect"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/fill"
)

// The leader finds the nodes once per class, so a rule must put every field that it reads into its class.
func TestPlacementClassCoversEligibility(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	w.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec("pool", child("a", sup.Permanent))}})
	n, plain := w.s.Node("n1"), child("b", sup.Permanent)
	variants := []sup.ChildSpec{plain, plain, plain}
	variants[1].MaxPerNode, variants[2].Selector = 1, sup.OnNode("n2")
	for f := range reflect.TypeFor[sup.ChildSpec]().Fields() {
		v := plain
		fill.All(reflect.ValueOf(&v).Elem().FieldByIndex(f.Index).Addr().Interface(), "x")
		variants = append(variants, v)
	}
	reasons := map[string]string{}
	for _, v := range variants {
		c := &Child{Key: key("pool", "b"), Spec: &v, Phase: Unplaced}
		class, why := w.s.PlacementClass(c), w.s.Ineligible(c, n)+w.s.NoRoom(c, n.Name, &Planned{})
		if other, seen := reasons[class]; seen && other != why {
			t.Errorf("class %q has the reasons %q and %q: %s", class, other, why, compact(v))
		}
		reasons[class] = why
	}
	if len(reasons) > len(variants)/2 {
		t.Errorf("%d classes for %d specs; fields that no rule reads must not split classes", len(reasons), len(variants))
	}
}

func TestPlannedPlacementsTakeRoom(t *testing.T) {
	s, planned := newWorld(t).s, &Planned{}
	c := &Child{Key: key("pool", "a"), Spec: &sup.ChildSpec{MaxPerNode: 1}}
	if among, ok := c.NeedsRoom(); !ok || among != "pool" {
		t.Errorf("NeedsRoom() = %q, %t", among, ok)
	}
	planned.Add(c, "n1", 1)
	if s.NoRoom(c, "n1", planned) == "" || s.NoRoom(c, "n2", planned) != "" {
		t.Error("the planned placement must fill n1 and no other node")
	}
	planned.Add(c, "n1", -1)
	if why := s.NoRoom(c, "n1", planned); why != "" || len(planned.siblings) > 0 {
		t.Errorf("the placement was taken back, but n1 is full: %q", why)
	}
}
