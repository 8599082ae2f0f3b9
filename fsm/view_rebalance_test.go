package fsm

import (
	"fmt"
	"slices"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/property"
	"pgregory.net/rapid"
)

// A plan moves only running children, only to eligible nodes, and never off a child's preferred node.
// Once it is carried out the next plan is empty: the counts of any two nodes that could exchange a
// child differ by at most one.
func TestRebalancePlanTerminates(t *testing.T) {
	if testing.Short() {
		t.Skip("its coverage check needs a full random search")
	}
	moved, homeward := 0, 0
	covered := func() bool { return moved >= 20 && homeward >= 2 } // guards against empty plans; one round nearly always suffices
	property.Repeat(t, 5, func(rt *rapid.T) {
		g := &generator{world: newWorld(rt), rt: rt, seen: tally{}}
		g.register("n1")
		for i := range 2 + g.n("supervisors", 3) {
			sp := sup.Spec{Name: sup.Name(fmt.Sprintf("s%d", i)), Selector: g.selector()}
			for k := range g.n("children", 8) {
				sp.Children = append(sp.Children, g.child(sup.ChildID(fmt.Sprintf("w%d", k))))
			}
			g.apply(Command{StartSupervisor: &StartSupervisor{Spec: sp.WithDefaults(), Home: pick(g, "home", nodeNames)}})
			g.settle()
		}
		for _, n := range nodeNames[1:] {
			if g.n("exec", 5) > 0 {
				g.register(n, "exec", "reports")
			} else {
				g.register(n, "reports")
			}
		}
		if g.n("drain", 4) == 0 {
			g.ask(Command{Drain: &Drain{Node: "n3"}})
		}
		before := snapshot(rt, g.s)
		plan := g.s.PlanRebalance(MaxMoves)
		if !slices.Equal(plan, g.s.PlanRebalance(MaxMoves)) || string(before) != string(snapshot(rt, g.s)) {
			rt.Fatal("a plan is not a function of the state alone")
		}
		some := g.s.PlanRebalance(2)
		if len(some) > 2 || !slices.Equal(some, plan[:min(2, len(plan))]) {
			rt.Fatalf("at most two: %v of %v", some, plan)
		}
		for _, m := range plan {
			c := g.s.Child(m.Key())
			if c == nil || c.Phase != Running {
				rt.Fatalf("the plan has the move %+v of %+v, want only running children moved", m, c)
			}
			if c.Node != m.From || c.Inc != m.Incarnation {
				rt.Fatalf("the plan has the move %+v, want it to name the node %s and the incarnation %v",
					m, c.Node, c.Inc)
			}
			if m.To == m.From {
				rt.Fatalf("the plan has the move %+v, want a move to another node", m)
			}
			if g.s.Ineligible(c, g.s.Node(m.To)) != "" {
				rt.Fatalf("the plan has the move %+v, but the target is ineligible: %s",
					m, g.s.Ineligible(c, g.s.Node(m.To)))
			}
			sel := g.s.Selector(c)
			if sel.Pinned() || c.Spec.Restart == sup.Temporary {
				rt.Fatalf("%s must not move", c.Key)
			}
			if home := g.s.Home(c.Key.Supervisor); sel.Kind == sup.SelectLocalFirst && m.To == home {
				homeward++
			} else if sel.Kind == sup.SelectLocalFirst && m.From == home {
				rt.Fatalf("%s is already on its home node", c.Key)
			}
			moved++
		}
		g.ask(Command{Rebalance: &Rebalance{Moves: plan}})
		if again := g.s.PlanRebalance(MaxMoves); len(again) > 0 {
			rt.Fatalf("new plan while moves are pending: %v", again)
		}
		for _, m := range plan {
			if c := g.s.Child(m.Key()); c.Toward == m.To {
				g.apply(Command{Move: &Move{Key: c.Key, Inc: c.Inc}})
				g.settle()
			}
			if at := g.s.Child(m.Key()).Node; at != m.To {
				rt.Fatalf("%+v ended up on %s", m, at)
			}
		}
		if again := g.s.PlanRebalance(MaxMoves); len(again) > 0 || g.s.Rebalancing() > 0 {
			rt.Fatalf("after the plan: %v", again)
		}
		for rec := range g.s.Supervisors() {
			if rec.TotalRestarts != 0 || len(rec.Stamps) != 0 {
				rt.Fatalf("%s: a move was counted", rec.Name)
			}
		}
	}, covered)
	if !t.Failed() && !covered() {
		t.Errorf("the plans had %d moves, %d of them to a home node, want at least 20 and 2", moved, homeward)
	}
}

func BenchmarkPlanRebalance(b *testing.B) {
	w := newWorld(b)
	w.register("n1")
	s := sup.Spec{Name: "pool", Selector: sup.RoundRobin}
	for i := range 100_000 {
		s.Children = append(s.Children, child(sup.ChildID(fmt.Sprintf("w%d", i)), sup.Permanent))
	}
	w.s.Apply(w.s.index+1, w.entry(Command{StartSupervisor: &StartSupervisor{Spec: s.WithDefaults(), Home: "n1"}}))
	reports := make([]Command, 0, 100_000)
	for c := range w.s.On("n1") {
		reports = append(reports, Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportRunning}})
	}
	w.s.Apply(w.s.index+1, Entry{Commands: reports})
	for i := range 99 {
		w.register(sup.NodeName(fmt.Sprintf("n%d", i+2)))
	}
	for b.Loop() {
		if n := len(w.s.PlanRebalance(MaxMoves)); n != MaxMoves {
			b.Fatalf("%d moves", n)
		}
	}
}

// Eligibility is checked once per child and node, not once per move, to save time on the leader.
func TestRebalanceVisitsChildOncePerNode(t *testing.T) {
	s := newWorld(t)
	s.register("n1", "job")
	sp := sup.Spec{Name: "pool", Selector: sup.LeastLoaded}
	for i := range 3 * MaxMoves {
		sp.Children = append(sp.Children, sup.ChildSpec{ID: sup.ChildID(fmt.Sprintf("w%04d", i)), Behavior: "job"})
	}
	s.apply(Command{StartSupervisor: &StartSupervisor{Spec: sp.WithDefaults(), Home: "n1"}})
	s.startAll()
	s.register("n2", "other") // always the least loaded
	s.register("n3", "job")
	looks := testing.AllocsPerRun(1, func() { // each failed check allocates a reason
		if n := len(s.s.PlanRebalance(MaxMoves)); n != MaxMoves {
			t.Fatalf("%d moves", n)
		}
	})
	if limit := float64(20 * 3 * MaxMoves); looks > limit {
		t.Fatalf("%v allocations, above %v", looks, limit)
	}
}
