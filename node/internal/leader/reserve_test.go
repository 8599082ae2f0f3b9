package leader

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

const gib = 1 << 30

// withMemory is a leader with nodes n1, n2, ... that have these capacities in GiB.
func withMemory(t *testing.T, capacities ...int64) *world {
	w := newWorld(t)
	var names []sup.NodeName
	for i, capacity := range capacities {
		r := w.registration(sup.NodeName(fmt.Sprint("n", i+1)), sup.ExecBehavior)
		r.Tags = []fsm.Tag{{Key: fsm.CapacityTag, Value: fmt.Sprint(capacity * gib)}}
		w.session[r.Node] = w.apply(fsm.Entry{Commands: []fsm.Command{{Register: r}}}).Results[0].Session
		names = append(names, r.Node)
	}
	w.lead()
	w.ready(names...)
	return w
}

// reserving starts commands that each reserve size GiB and prefer a node.
func (w *world) reserving(name sup.Name, prefer sup.NodeName, size sup.Size, ids ...string) {
	sel := &sup.Selector{Kind: sup.SelectNode, Node: prefer, Fallback: sup.SelectLeastLoaded}
	w.ask(limited(start(name, sel, ids...), func(c *sup.ChildSpec) {
		c.Behavior, c.Args, c.Reserve = sup.ExecBehavior, sup.Args(sup.ExecArgs{Command: "/bin/db"}), &sup.Reserve{Memory: size * gib}
	}))
	w.settle()
	w.running()
}

func (w *world) wantReserved(sizes ...sup.Size) {
	w.t.Helper()
	var got []sup.Size
	for n := range w.st.Nodes() {
		got = append(got, w.st.Reserved()[n.Name]/gib)
	}
	w.want(slices.Equal(got, sizes), "reserved GiB by node: %d, want %d", got, sizes)
}

func TestReservationsFitAcrossSupervisors(t *testing.T) {
	w := withMemory(t, 4, 4, 8)
	w.reserving("a", "n1", 2, "1", "2", "3")
	w.wantReserved(4, 0, 2) // free memory breaks the tie between n2 and n3
	w.reserving("b", "n1", 3, "1")
	w.wantReserved(4, 3, 2)
}

func TestFailoverDoesNotOverloadNodes(t *testing.T) {
	w := withMemory(t, 4, 4, 4)
	w.reserving("a", "n3", 2, "1", "2")
	w.reserving("b", "n1", 3, "1")
	w.reserving("c", "n2", 2, "1")
	w.apply(fsm.Entry{Commands: []fsm.Command{{NodeDown: &fsm.NodeDown{Node: "n3", Session: w.session["n3"]}}}})
	w.alive(2 * second)
	w.running()
	w.wantReserved(3, 4, 2)
	waiting := slices.Collect(w.st.Wanting())
	w.want(len(waiting) == 1 && strings.Contains(waiting[0].PendingReason, "too little free memory"), "one child waits: %+v", waiting)

	w.ask(fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: "b"}})
	w.settle()
	w.exit(key("b", "1"), fsm.ReportEnded, sup.ExitShutdown)
	w.wantReserved(2, 4, 0)
}

func TestCrashedChildKeepsItsReservation(t *testing.T) {
	w := withMemory(t, 4)
	w.reserving("a", "n1", 2, "1", "2")
	before := w.st.Child(key("a", "1")).Inc
	w.exit(key("a", "1"), fsm.ReportEnded, sup.ExitError)
	c := w.st.Child(key("a", "1"))
	w.want(c.Node == "n1" && c.Inc != before, "it restarts on the full node: %+v", c)
}

func TestDrainMovesOnlyWhatFits(t *testing.T) {
	w := withMemory(t, 3, 6)
	w.reserving("a", "n2", 2, "1", "2", "3")
	w.ask(fsm.Command{Drain: &fsm.Drain{Node: "n2"}})
	w.alive(2 * second)
	stopping := slices.DeleteFunc(slices.Collect(w.st.On("n2")), func(c *fsm.Child) bool { return c.Phase != fsm.Stopping })
	w.want(len(stopping) == 1, "%d children are stopped for the room of one", len(stopping))
	w.exit(stopping[0].Key, fsm.ReportMoved, sup.ExitShutdown)
	w.running()
	w.alive(2 * second)
	w.wantReserved(2, 4)
	staying := w.st.Staying("n2", 10)
	w.want(len(staying) == 2 && strings.Contains(staying[0].Reason, "2GiB of free memory"), "staying: %+v", staying)
	w.want(len(w.m.placer.claims) == 0, "claims remain: %v", w.m.placer.claims)
}

func TestReservingChildRestartsOnDrainedNodeAsLastResort(t *testing.T) {
	for capacity, want := range map[int64]sup.NodeName{1: "n2", 2: "n1"} {
		w := withMemory(t, capacity, 4)
		w.reserving("a", "n2", 2, "1")
		w.apply(fsm.Entry{Commands: []fsm.Command{{Drain: &fsm.Drain{Node: "n2"}}}})
		w.exit(key("a", "1"), fsm.ReportEnded, sup.ExitError)
		w.want(w.node(key("a", "1")) == want, "with %d GiB on n1, it restarted on %q", capacity, w.node(key("a", "1")))
	}
}

func TestRebalanceMovesOnlyWhatFits(t *testing.T) {
	for _, filled := range []bool{false, true} {
		w := withMemory(t, 3, 12)
		w.drain("n1", false)
		w.reserving("a", "n9", 2, "1", "2", "3", "4", "5", "6")
		w.drain("n1", true)
		moves := w.st.PlanRebalance(10)
		w.want(len(moves) == 1, "there is room for one move: %v", moves)
		if filled { // after the plan was made
			w.reserving("b", "n1", 3, "1")
		}
		w.apply(fsm.Entry{Commands: []fsm.Command{{Rebalance: &fsm.Rebalance{Moves: moves}}}})
		w.m.rescanMoves()
		w.alive(second)
		if filled {
			w.want(w.stopping("n2") == 0 && w.st.Rebalancing() == 0, "the move to a full node was not dropped")
			continue
		}
		w.exit(key("a", string(moves[0].Child)), fsm.ReportMoved, sup.ExitShutdown)
		w.wantReserved(2, 10)
	}
}

func TestDryRunRefusesReservationsThatDoNotFit(t *testing.T) {
	w := withMemory(t, 4, 4)
	w.reserving("a", "n1", 2, "1", "2", "3")
	for _, tc := range []struct {
		sizes []sup.Size
		want  string
	}{
		{[]sup.Size{2, 2, 2, 2}, ""},
		{[]sup.Size{2, 2, 4}, ""},
		{[]sup.Size{2, 2, 2, 3}, "reserve.memory is 3GiB, and 2GiB of 4GiB would be free"},
		{[]sup.Size{2, 2, 5}, "reserve.memory is 5GiB, and 4GiB of 4GiB would be free"},
	} {
		spec, got := *w.st.Supervisor("a").Spec, ""
		model := *w.st.Child(key("a", "1")).Spec
		spec.Children = nil
		for i, size := range tc.sizes {
			model.ID, model.Reserve = sup.ChildID(fmt.Sprint(i+1)), &sup.Reserve{Memory: size * gib}
			spec.Children = append(spec.Children, model)
		}
		changes, _ := w.st.Changes(&spec)
		for _, st := range w.st.Starts(&spec, changes, 10) {
			if len(st.Nodes) == 0 {
				got = st.Why[1].Reason
			}
		}
		w.want(got == tc.want, "%d: got %q, want %q", tc.sizes, got, tc.want)
	}
}

// exit reports a child's exit from its node and commits the consequences.
func (w *world) exit(k sup.Key, kind fsm.ReportKind, reason sup.ExitReason) {
	w.report(k, kind, reason)
	w.settle()
	w.alive(second)
}
