package fsm

import (
	"fmt"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// The limit on names applies to every way of adding one, and pages of names are contiguous.
func TestNamesAreBounded(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	full := spec("full")
	for i := range maxNames / sup.MaxNamesOfChild {
		c := child(sup.ChildID(fmt.Sprintf("w%d", i)), sup.Permanent)
		for j := range sup.MaxNamesOfChild {
			c.Names = append(c.Names, fmt.Sprintf("name-%d-%d", i, j))
		}
		full.Children = append(full.Children, c)
	}
	w.apply(Command{StartSupervisor: &StartSupervisor{Spec: full}})
	w.startAll()
	seen, after := 0, ""
	for more := true; more; {
		var page []Named
		page, more = w.s.Names(after, 3000)
		for _, n := range page {
			if n.Name <= after {
				t.Fatalf("%s comes after %s", n.Name, after)
			}
			after = n.Name
			seen++
		}
	}
	if seen != maxNames {
		t.Fatalf("there are %d names", seen)
	}
	late := child("late", sup.Permanent)
	late.Names = []string{"late"}
	for what, c := range map[string]Command{
		"a start":      {StartSupervisor: &StartSupervisor{Spec: spec("late", late)}},
		"a child":      {StartChild: &StartChild{Supervisor: "full", Spec: &late}},
		"a manifest":   {ApplyManifest: &ApplyManifest{Spec: spec("full", append(full.Children[:len(full.Children):len(full.Children)], late)...)}},
		"a name alone": {SetName: &SetName{Name: "late", Key: key("full", "w0")}},
	} {
		if res := w.apply(c).Results[0]; res.Problem == nil || res.Problem.Code != sup.CodeQuotaExceeded {
			t.Errorf("adding %s beyond the limit of names: got %+v, want %s", what, res, sup.CodeQuotaExceeded)
		}
	}
	w.reboot()
}
