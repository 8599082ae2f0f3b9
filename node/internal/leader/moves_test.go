package leader

import (
	"fmt"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/machine"
)

// moved returns the children that an entry starts moving.
func moved(e fsm.Entry) (keys []sup.Key) {
	for _, c := range e.Commands {
		if c.Move != nil {
			keys = append(keys, c.Move.Key)
		}
	}
	return keys
}

func farewells(fs []lease.ToAgent) (told []*lease.Farewell) {
	for _, f := range fs {
		if f.Farewell != nil {
			told = append(told, f.Farewell)
		}
	}
	return told
}

// startOn starts a supervisor whose n children begin on one node and may run on any.
func (w *world) startOn(n sup.NodeName, name sup.Name, behavior string, count int, strategy sup.Strategy) {
	w.t.Helper()
	s := sup.Spec{Name: name, Strategy: strategy, Selector: &sup.Selector{Kind: sup.SelectNode, Node: n, Fallback: sup.SelectLeastLoaded}}
	for i := range count {
		s.Children = append(s.Children, sup.ChildSpec{ID: sup.ChildID(fmt.Sprintf("c%04d", i)), Behavior: behavior})
	}
	w.ask(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: s.WithDefaults(), Home: n}})
	w.settle()
	for range count { // ordered children start one at a time
		if w.running(); w.underWay() == 0 {
			break
		}
	}
	w.want(w.st.CountOn(n) >= count, "%d children are on %s", w.st.CountOn(n), n)
}

// stopping is how many children are being moved off a node.
func (w *world) stopping(n sup.NodeName) (count int) {
	for c := range w.st.On(n) {
		if c.Phase == fsm.Stopping && c.Why == fsm.WhyMove {
			count++
		}
	}
	return count
}

// underWay is how many children do not run.
func (w *world) underWay() (count int) {
	for n := range w.st.Nodes() {
		for c := range w.st.On(n.Name) {
			if c.Phase != fsm.Running {
				count++
			}
		}
	}
	return count + w.st.WantingCount()
}

// reportExits makes a node report up to limit of its stopping children as exited.
func (w *world) reportExits(n sup.NodeName, limit int) {
	w.t.Helper()
	var rs []fsm.Report
	for c := range w.st.On(n) {
		if c.Phase == fsm.Stopping && len(rs) < limit {
			rs = append(rs, fsm.Report{Key: c.Key, Inc: c.Inc, Kind: fsm.ReportEnded, Reason: sup.ExitShutdown})
		}
	}
	for len(rs) > 0 {
		k := min(len(rs), lease.MaxBatch)
		w.from(n, lease.FromAgent{Reports: rs[:k]})
		rs = rs[k:]
	}
}

func commanders(t *testing.T) *world {
	w := newWorld(t)
	for _, n := range []sup.NodeName{"n1", "n2", "n3"} {
		w.member(n, "exec", "job")
	}
	w.lead()
	w.ready("n1", "n2", "n3")
	return w
}

func (w *world) drain(n sup.NodeName, undo bool) {
	w.ask(fsm.Command{Drain: &fsm.Drain{Node: n, Undo: undo}})
	w.settle()
}

func TestDrainMovesAFewCommandsAtATime(t *testing.T) {
	w := commanders(t)
	w.startOn("n2", "pool", "exec", 30, sup.OneForOne)
	w.entries = nil
	w.drain("n2", false)
	w.want(w.stopping("n2") == MaxCommandMoves, "%d move", w.stopping("n2"))
	for i := 0; w.st.CountOn("n2") > 0; i++ {
		w.want(i < 100, "the moves never finish")
		w.want(w.underWay() <= MaxCommandMoves, "%d are missing at once", w.underWay())
		w.reportExits("n2", 1)
		w.settle()
		w.running()
	}
	w.want(w.st.CountOn("n1") == 15 && w.st.CountOn("n3") == 15, "they are on %d and %d", w.st.CountOn("n1"), w.st.CountOn("n3"))
	in, _ := w.st.Info("pool")
	w.want(in.TotalRestarts == 0 && in.RestartsInWindow == 0, "uncounted: %+v", in)
}

func TestDrainBatchesNextMoveWithRunningReport(t *testing.T) {
	w := commanders(t)
	w.startOn("n2", "pool", "exec", 12, sup.OneForOne)
	w.drain("n2", false)
	w.reportExits("n2", 3)
	w.settle()
	w.want(w.stopping("n2") == 1, "three moves are in progress: %d", w.stopping("n2"))
	w.entries = nil
	w.running() // a commit for each node
	begun := 0
	for _, e := range w.entries {
		running := 0
		for _, c := range e.Commands {
			if c.Report != nil && c.Report.Kind == fsm.ReportRunning {
				running++
			}
		}
		w.want(len(moved(e)) == running, "%d run, %d begin to move in the same entry", running, len(moved(e)))
		begun += len(moved(e))
	}
	w.want(begun == 3 && len(w.entries) <= 2, "%d begin in %d entries", begun, len(w.entries))
}

func TestDrainChildrenThatStopAtOnceMoveTogether(t *testing.T) {
	w := commanders(t)
	w.quick = true
	w.startOn("n2", "pool", "job", 1000, sup.OneForOne)
	w.entries = nil
	w.from("n2", lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session["n2"]}})
	w.settle()
	w.want(len(w.entries) == 1 && w.stopping("n2") == 1000, "%d stop after %d entries", w.stopping("n2"), len(w.entries))
	w.entries = nil
	w.reportExits("n2", 1000)
	w.settle()
	w.want(len(w.entries) <= 2, "placing the moved children took %d entries, want at most 2", len(w.entries))
	w.want(w.st.CountOn("n2") == 0 && w.st.WantingCount() == 0,
		"%d children are on n2 and %d want a node, want 0 and 0", w.st.CountOn("n2"), w.st.WantingCount())
}

func TestDrainNotifiesNodeBeforeCommit(t *testing.T) {
	w := commanders(t)
	w.startOn("n2", "pool", "job", 600, sup.OneForOne)
	w.seen()
	w.from("n2", lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session["n2"]}})
	told := w.stops(w.seen(), "n2")
	w.want(len(told) == 600, "n2 got %d stop orders before the commit, want 600", len(told))
	w.want(told[0].Move, "the first stop order is %+v, want a move", told[0])
	w.want(len(w.log) == 1, "the Goodbye led to %d proposals, want 1", len(w.log))
	var rs []fsm.Report
	for _, st := range told {
		rs = append(rs, fsm.Report{Key: st.Key, Inc: st.Inc, Kind: fsm.ReportMoved, Reason: sup.ExitShutdown})
	}
	w.from("n2", lease.FromAgent{Reports: rs[:300]})
	w.from("n2", lease.FromAgent{Reports: rs[300:]})
	w.want(len(w.log) == 3, "the reports do not wait for the commit: %d entries", len(w.log))
	w.commit()
	w.want(len(w.stops(w.seen(), "n2")) == 0, "no order is resent for a child that has reported")
	w.commit()
	w.commit()
	w.want(w.st.CountOn("n2") == 0 && w.st.WantingCount() == 0,
		"%d children are on n2 and %d want a node, want 0 and 0", w.st.CountOn("n2"), w.st.WantingCount())
	w.want(len(w.log) == 0, "%d proposals are left, want 0", len(w.log))
	in, _ := w.st.Info("pool")
	w.want(in.TotalRestarts == 0, "uncounted: %+v", in)
}

func TestDrainReportsLostMoveToNewLeader(t *testing.T) {
	w := commanders(t)
	w.startOn("n2", "pool", "exec", 3, sup.OneForOne)
	w.seen()
	w.from("n2", lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session["n2"]}})
	told := w.stops(w.seen(), "n2")
	w.want(len(told) == 3, "%d stop orders", len(told))
	w.lead() // nothing of it was committed
	w.ready("n1", "n2", "n3")
	for _, st := range told {
		w.from("n2", lease.FromAgent{Reports: []fsm.Report{{Key: st.Key, Inc: st.Inc, Kind: fsm.ReportMoved, Reason: sup.ExitShutdown}}})
	}
	w.settle()
	w.running()
	w.want(w.underWay() == 0 && w.st.WantingCount() == 0, "all run again")
	in, _ := w.st.Info("pool")
	w.want(in.TotalRestarts == 0 && in.RestartsInWindow == 0, "uncounted: %+v", in)
}

// Moves started by a previous leader count toward the concurrency limit.
func TestDrainCountsLostMoveTowardsLimit(t *testing.T) {
	w := commanders(t)
	w.startOn("n2", "pool", "exec", 20, sup.OneForOne)
	w.seen()
	w.from("n2", lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session["n2"]}})
	var rs []fsm.Report
	for _, st := range w.stops(w.seen(), "n2") {
		rs = append(rs, fsm.Report{Key: st.Key, Inc: st.Inc, Kind: fsm.ReportMoved, Reason: sup.ExitShutdown})
	}
	w.want(len(rs) == MaxCommandMoves, "%d stop orders", len(rs))
	w.lead()
	w.ready("n1", "n2", "n3")
	w.from("n2", lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session["n2"]}, Reports: rs})
	w.settle()
	for i := 0; w.st.CountOn("n2") > 0; i++ {
		w.want(i < 100, "the moves never finish")
		w.want(w.underWay() <= MaxCommandMoves, "%d are missing at once", w.underWay())
		w.running()
		w.reportExits("n2", 1)
		w.settle()
	}
}

// A temporary child stays if it is running when its Move commits, so it must not be stopped before
// the commit.
func TestDrainTemporaryChildIsNotStoppedBeforeItsMoveIsCommitted(t *testing.T) {
	w := commanders(t)
	s := sup.Spec{Name: "pool", Selector: &sup.Selector{Kind: sup.SelectNode, Node: "n2", Fallback: sup.SelectLeastLoaded},
		Children: []sup.ChildSpec{{ID: "c", Behavior: "exec", Restart: sup.Temporary}}}
	w.ask(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: s.WithDefaults(), Home: "n2"}})
	w.settle()
	w.seen()
	k := key("pool", "c")
	c := w.st.Child(k)
	w.from("n2", lease.FromAgent{
		Goodbye: &lease.Goodbye{Session: w.session["n2"]},
		Reports: []fsm.Report{{Key: k, Inc: c.Inc, Kind: fsm.ReportRunning}},
	})
	w.want(len(w.stops(w.seen(), "n2")) == 0, "stop ordered before the commit")
	w.settle()
	if c := w.st.Child(k); c.Phase == fsm.Running {
		w.want(len(w.stops(w.seen(), "n2")) == 0, "a running temporary child does not move")
	} else {
		w.want(c.Phase == fsm.Stopping && !c.Started(), "it moves before it has run: %+v", c)
	}
}

func TestDrainPausesWhileLogStalls(t *testing.T) {
	w := commanders(t)
	w.startOn("n2", "pool", "exec", 20, sup.OneForOne)
	w.seen()
	w.from("n2", lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session["n2"]}})
	w.advance(4 * laneHoldTime)
	told := w.stops(w.seen(), "n2")
	w.want(len(told) == MaxCommandMoves, "%d are stopped, and none is committed", len(told))
}

func TestDrainSlowMoveDoesNotDelayOthers(t *testing.T) {
	w := commanders(t)
	w.startOn("n2", "pool", "exec", 20, sup.OneForOne)
	w.drain("n2", false)
	w.run(laneHoldTime + 10*ms)
	w.want(w.stopping("n2") == 2*MaxCommandMoves, "%d are being stopped", w.stopping("n2"))
	w.run(laneHoldTime + 10*ms)
	w.want(w.stopping("n2") == 3*MaxCommandMoves, "%d are being stopped", w.stopping("n2"))
	w.reportExits("n2", 3*MaxCommandMoves)
	w.settle()
	w.running()
	w.want(w.stopping("n2") == MaxCommandMoves, "%d are being stopped after them", w.stopping("n2"))
}

// A leaving node starts nothing. Children just placed there move, even in a supervisor with ordered
// starts.
func TestDrainMovesNewlyPlacedChild(t *testing.T) {
	for _, strategy := range []sup.Strategy{sup.OneForOne, sup.OneForAll} {
		w := commanders(t)
		w.startOn("n2", "pool", "exec", 1, strategy)
		w.drain("n2", false)
		w.reportExits("n2", 1)
		w.settle()
		next := w.node(key("pool", "c0000"))
		w.want(next != "n2", "it is placed on %s", next)
		w.from(next, lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session[next]}})
		w.settle()
		w.want(w.stopping(next) == 1, "%s: it moves on from %s", strategy, next)
		w.reportExits(next, 1)
		w.settle()
		w.running()
		c := w.st.Child(key("pool", "c0000"))
		w.want(c.Phase == fsm.Running && c.Node != next && c.Node != "n2",
			"the child is %s on %s, want it running on neither %s nor n2", c.Phase, c.Node, next)
		w.want(len(w.m.moves.open) == 0 && len(w.m.moves.bySupervisor) == 0, "nothing is under way: %+v", w.m.moves)
	}
	// In the middle of a start in order.
	w := commanders(t)
	s := sup.Spec{Name: "pool", Strategy: sup.RestForOne, Selector: sup.RoundRobin, Children: []sup.ChildSpec{{ID: "a", Behavior: "exec"}, {ID: "b", Behavior: "exec"}}}
	w.ask(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: s.WithDefaults(), Home: "n1"}})
	w.settle()
	first := w.node(key("pool", "a"))
	w.from(first, lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session[first]}})
	w.settle()
	w.want(w.stopping(first) == 1, "a moves on")
	w.reportExits(first, 1)
	w.settle()
	w.running()
	w.running()
	in, _ := w.st.Info("pool")
	w.want(in.Status == sup.StatusRunning && in.ChildrenByNode[first] == 0, "the start continues: %+v", in)
}

func TestDrainChildrenThatStartInOrderMoveOneAfterAnother(t *testing.T) {
	w := commanders(t)
	w.startOn("n2", "pool", "job", 5, sup.OneForAll)
	before := w.st.Child(key("pool", "c0000")).Inc
	w.drain("n2", false)
	for i := 0; w.st.CountOn("n2") > 0; i++ {
		w.want(i < 20, "the moves never finish")
		w.want(w.underWay() == 1, "%d are missing at once", w.underWay())
		w.entries = nil
		w.reportExits("n2", 5)
		w.settle()
		w.running()
		w.want(len(w.entries) <= 4, "%d entries per move (exit, placement, start and next move)", len(w.entries))
	}
	c := w.st.Child(key("pool", "c0000"))
	w.want(before.Less(c.Inc) && c.RestartCount == 1, "once each: %+v", c)
	in, _ := w.st.Info("pool")
	w.want(in.TotalRestarts == 0, "no group restart: %+v", in)
}

func TestDrainContinuesUnderNewLeader(t *testing.T) {
	w := commanders(t)
	w.startOn("n2", "pool", "exec", 20, sup.OneForOne)
	w.drain("n2", false)
	w.reportExits("n2", 4)
	w.settle()
	w.lead()
	w.ready("n1", "n2", "n3")
	for i := 0; w.st.CountOn("n2") > 0; i++ {
		w.want(i < 100, "the moves never finish")
		w.reportExits("n2", 2)
		w.settle()
		w.running()
	}
	w.want(w.st.CountOn("n1")+w.st.CountOn("n3") == 20, "all are elsewhere")
}

func TestDrainStopsOnUndrain(t *testing.T) {
	w := commanders(t)
	w.startOn("n2", "pool", "exec", 20, sup.OneForOne)
	w.drain("n2", false)
	w.drain("n2", true)
	w.entries = nil
	for w.underWay() > 0 {
		w.reportExits("n2", 3)
		w.settle()
		w.running()
	}
	for _, e := range w.entries {
		w.want(len(moved(e)) == 0, "nothing more moves")
	}
	w.want(w.st.CountOn("n2") == 20, "a stopped child may return if its selector prefers the node")
}

func TestDrainKeepsChildUntilNodeIsEligible(t *testing.T) {
	w := newWorld(t)
	w.member("n1", "other")
	w.member("n2", "exec")
	w.member("n3", "other")
	w.lead()
	w.ready("n1", "n2", "n3")
	w.startOn("n2", "pool", "exec", 3, sup.OneForOne)
	w.drain("n2", false)
	w.run(2 * second)
	w.want(w.stopping("n2") == 0 && w.st.CountOn("n2") == 3, "no other node has exec, so the children keep running")
	stay := w.st.Staying("n2", 10)
	w.want(len(stay) == 3 && stay[0].Reason != "", "the node says why: %+v", stay)
	w.join("n4", "exec")
	w.renew("n2", 2*second)
	w.run(second)
	w.want(w.stopping("n2") == 3, "another node now has exec: %d move", w.stopping("n2"))
}

func TestDrainOfLeaderTransfersLeadershipFirst(t *testing.T) {
	w := newWorld(t)
	for _, n := range []sup.NodeName{"n1", "n2", "n3"} {
		r := w.registration(n, "exec")
		r.Voter = true
		w.session[n] = w.apply(fsm.Entry{Commands: []fsm.Command{{Register: r}}}).Results[0].Session
	}
	w.lead()
	w.ready("n1", "n2", "n3")
	w.startOn("n1", "pool", "exec", 3, sup.OneForOne)
	w.drain("n2", false)
	w.seen()
	w.drain("n1", false)
	offers := of[HandOver](w.seen())
	w.want(len(offers) == 1 && offers[0].To == "n3", "to a server that is not drained: %+v", offers)
	w.want(w.stopping("n1") == 0, "its children wait")
	goOn := func(seconds int) {
		for range seconds {
			for _, n := range []sup.NodeName{"n1", "n2", "n3"} {
				w.renew(n, 2*second)
			}
			w.run(second)
		}
	}
	goOn(4)
	w.want(w.stopping("n1") == 3, "the children move even though the transfer failed")
	w.want(len(of[HandOver](w.seen())) == 0, "the transfer is not retried at every step")
	goOn(12)
	w.want(len(of[HandOver](w.seen())) == 1, "the transfer is retried")
	w.drain("n3", false)
	w.lead()
	w.ready("n1", "n2", "n3")
	w.want(len(of[HandOver](w.seen())) == 0, "the leader stays if all servers are drained")
}

func TestRebalanceMovesWithinSameBounds(t *testing.T) {
	w := commanders(t)
	w.startOn("n2", "pool", "exec", 1, sup.OneForOne)
	s := sup.Spec{Name: "even", Selector: sup.LocalFirst}
	for i := range 30 {
		s.Children = append(s.Children, sup.ChildSpec{ID: sup.ChildID(fmt.Sprintf("c%d", i)), Behavior: "exec", Selector: sup.LeastLoaded})
	}
	w.drain("n1", false)
	w.drain("n3", false)
	w.ask(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: s.WithDefaults(), Home: "n2"}})
	w.settle()
	w.running()
	w.drain("n1", true)
	w.drain("n3", true)
	w.want(w.st.CountOn("n2") == 31, "%d on n2", w.st.CountOn("n2"))
	w.seen()
	id := w.ask(fsm.Command{Rebalance: &fsm.Rebalance{Moves: []sup.Move{{Supervisor: "pool", Child: "c0000", To: "n1"}}}})
	w.settle()
	for _, a := range of[Answer](w.seen()) {
		w.want(a.ID == id && len(a.Result.Outcome.Moves) == 20, "%d moves", len(a.Result.Outcome.Moves))
	}
	for i := 0; w.st.Rebalancing() > 0 || w.underWay() > 0; i++ {
		w.want(i < 100, "the moves never finish")
		w.want(w.underWay() <= MaxCommandMoves || i > 2 && i < 6 && w.underWay() <= MaxCommandMoves+2,
			"round %d: %d moves are under way, want at most %d, or two more in rounds 3 to 5",
			i, w.underWay(), MaxCommandMoves)
		if i == 2 { // a new leader continues, unaware of the two children that are starting
			w.lead()
			w.ready("n1", "n2", "n3")
		}
		w.reportExits("n2", 2)
		w.settle()
		w.running()
	}
	w.want(w.st.CountOn("n1") == 10 && w.st.CountOn("n2") == 11 && w.st.CountOn("n3") == 10,
		"n1, n2 and n3 hold %d, %d and %d children, want 10, 11 and 10",
		w.st.CountOn("n1"), w.st.CountOn("n2"), w.st.CountOn("n3"))
	w.want(w.node(key("pool", "c0000")) == "n2", "a client-supplied plan is ignored")
}

func TestRemovedAgentDoesNotForceNewGeneration(t *testing.T) {
	w := commanders(t)
	old := w.session["n3"]
	w.down("n3")
	for range 6 {
		w.renew("n1", 2*second)
		w.renew("n2", 2*second)
		w.run(second)
	}
	w.want(w.st.Node("n3").Status == fsm.MemberDown, "n3 is down")
	w.ask(fsm.Command{ForgetNode: &fsm.ForgetNode{Node: "n3"}})
	w.settle()
	w.want(w.st.Node("n3") == nil, "n3 is forgotten")
	w.session["n3"] = old
	w.seen()
	acts := w.up("n3")
	w.settle()
	w.want(w.st.Gen() == 1, "no new generation: %d", w.st.Gen())
	fs := w.frames(acts, "n3")
	w.want(len(fs) == 1 && fs[0].Welcome != nil, "the removed node got the frames %+v, want one Welcome", fs)
	w.want(fs[0].Welcome.Current.IsZero(), "the Welcome names the session %v, want none", fs[0].Welcome.Current)
	w.join("n3", "exec")
	w.want(w.st.Node("n3").Session != old, "the node rejoins")
}

// A rebalanced child goes to its planned node, regardless of what its selector would now choose.
func TestRebalanceUsesTargetNode(t *testing.T) {
	w := commanders(t)
	w.startOn("n2", "pool", "exec", 2, sup.OneForOne)
	k := key("pool", "c0000")
	w.apply(fsm.Entry{Commands: []fsm.Command{{Rebalance: &fsm.Rebalance{Moves: []sup.Move{
		{Supervisor: k.Supervisor, Child: k.Child, Incarnation: w.st.Child(k).Inc, To: "n3"},
	}}}}})
	w.want(w.st.Rebalancing() == 1, "the child is moving")
	w.lead() // continues the move
	w.ready("n1", "n2", "n3")
	w.alive(second)
	w.want(w.stopping("n2") == 1 && w.st.Child(k).Phase == fsm.Stopping, "it is %s, %s toward %s", w.st.Child(k).Phase, w.st.Child(k).Why, w.st.Child(k).Toward)
	w.reportExits("n2", 1)
	w.settle()
	w.running()
	w.want(w.node(k) == "n3", "it is on %s", w.node(k))
}

// Scanning a node's children costs more than changing one, so a busy leader rests between scans.
func TestDrainThrottlesScansOfLargeNodes(t *testing.T) {
	machine.SkipUnlessIntegration(t)
	const children = 1500
	w := commanders(t)
	w.startOn("n2", "pool", "job", children, sup.OneForAll)
	w.drain("n2", false)
	d := w.m.moves.departures["n2"]
	w.want(d.blocked == children-1, "%d wait for the first", d.blocked)
	looked := d.throttledUntil
	w.reportExits("n2", 1)
	w.settle()
	w.want(looked > w.now && d.throttledUntil == looked, "a change triggered an immediate rescan by a new leader")
	w.now = looked
	w.step(Tick{})
	w.settle()
	w.want(d.throttledUntil > looked, "the node is rescanned after the delay")

	w.m.st, w.m.now = w.st, w.m.start+w.st.Lease().TTL
	w.m.members[w.m.cfg.Name] = &member{pacer: startPacer{lateAt: w.m.now + 1}}
	w.want(w.m.restUntil(time.Millisecond) == w.m.now, "an established leader rests")
	w.m.members[w.m.cfg.Name] = &member{pacer: startPacer{lateAt: w.m.now}}
	w.want(w.m.restUntil(time.Millisecond) == w.m.now+9*ms, "a leader whose grant is late does not rest")
}
