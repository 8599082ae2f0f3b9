package fsm

import (
	"encoding/json"
	"fmt"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

// A supervisor that reuses a stopped supervisor's name does not inherit its pin.
func TestProspectsOfReusedName(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	w.register("n2")
	pinned := sup.Spec{Name: "pool", Selector: sup.OnNode("n1")}.WithDefaults()
	w.ask(Command{StartSupervisor: &StartSupervisor{Spec: pinned}})
	w.ask(Command{StopSupervisor: &StopSupervisor{Name: "pool"}})
	free := sup.Spec{Name: "pool", Selector: sup.LeastLoaded, Children: []sup.ChildSpec{{ID: "w1", Behavior: "exec"}}}.WithDefaults()
	prospects := w.s.Prospects(Command{StartSupervisor: &StartSupervisor{Spec: free}}, 0)
	if len(prospects) != 1 || prospects[0].Selector.Kind != sup.SelectLeastLoaded {
		t.Fatalf("prospects: %+v", prospects)
	}
	for n := range w.s.Nodes() {
		if why := w.s.Ineligible(prospects[0].Child, n); why != "" {
			t.Errorf("%s cannot take it: %s", n.Name, why)
		}
	}
}

// These slots are placed by the next entry.
func TestProspectsOmitOrderedGroupsAndChanges(t *testing.T) {
	for strategy, restarts := range map[sup.Strategy]int{sup.OneForOne: 1, sup.OneForAll: 0, sup.RestForOne: 0} {
		w := newWorld(t)
		w.register("n1")
		manifest := spec("pool", child("a", sup.Permanent))
		manifest.Strategy = strategy
		expect := func(want int, c Command) {
			t.Helper()
			if got := len(w.s.Prospects(c)); got != want {
				t.Errorf("%s: %d prospects for %s, want %d", strategy, got, compact(c), want)
			}
		}
		expect(1, Command{ApplyManifest: &ApplyManifest{Spec: manifest}})
		w.ask(Command{ApplyManifest: &ApplyManifest{Spec: manifest}})
		w.settle()
		a, grown := w.s.Child(key("pool", "a")), spec("pool", child("a", sup.Permanent), child("b", sup.Permanent))
		grown.Strategy = strategy
		expect(0, Command{ApplyManifest: &ApplyManifest{Spec: grown}})
		expect(restarts, Command{Report: &Report{Key: a.Key, Inc: a.Inc, Kind: ReportEnded, Reason: sup.ExitError}})
		expect(restarts, Command{NodeDown: &NodeDown{Node: "n1", Session: w.s.Node("n1").Session}})
	}
}

func TestProspectsOfReplacedActor(t *testing.T) {
	w := newWorld(t)
	w.register("n1", "worker")
	w.register("n2", "worker")
	pinned := func(n sup.NodeName) Command {
		a := child("a", sup.Permanent)
		a.Behavior = "worker"
		a.Args, a.Selector = []json.RawMessage{fmt.Appendf(nil, "%q", n)}, &sup.Selector{Kind: sup.SelectNode, Node: n}
		return Command{ApplyManifest: &ApplyManifest{Spec: spec("pool", a)}}
	}
	w.ask(pinned("n1"))
	w.settle()
	w.ask(pinned("n2"))
	a := w.s.Child(key("pool", "a"))
	if a.Phase != Stopping {
		t.Fatalf("the apply left %+v", a)
	}
	w.apply(Command{Report: &Report{Key: a.Key, Inc: a.Inc, Kind: ReportEnded, Reason: sup.ExitShutdown}})
	if a = w.s.Child(a.Key); a.Phase != Placed || a.Node != "n2" {
		t.Errorf("the entry of the exit did not place the new spec: %+v", a)
	}
}

func TestFirstPlacementsOfReplicasAreSpreadByDefault(t *testing.T) {
	web := sup.ChildSpec{ID: "web", Count: new(2), Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Command: "/web"})}
	shop, _ := sup.Spec{Name: "shop", Children: []sup.ChildSpec{web}}.Prepared()
	prospects := New().Prospects(Command{StartSupervisor: &StartSupervisor{Spec: shop}})
	if len(prospects) != 2 || prospects[1].Selector.Kind != sup.SelectSpread {
		t.Errorf("Prospects = %+v, want two with the selector spread", prospects)
	}
}
