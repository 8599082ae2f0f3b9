package fsm

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/property"
	"pgregory.net/rapid"
)

// TestStateConverges checks that after any history, once all nodes are up and failures stop, every
// operation and request completes and every child that should run is running. It then applies a
// manifest to each supervisor, sometimes interrupted by a crash, node loss or reboot. The apply must
// complete, the supervisor must match the manifest, and unchanged children must not restart.
func TestStateConverges(t *testing.T) {
	if testing.Short() {
		t.Skip("its coverage check needs a full random search")
	}
	met := map[string]int{}
	property.Check(t, func(rt *rapid.T) {
		g := &generator{world: newWorld(rt), rt: rt, seen: tally{}}
		g.register("n1")
		g.startWithGroup()
		for range rapid.IntRange(20, 150).Draw(rt, "steps") {
			g.step()
		}
		g.checkConverges()
		for _, rec := range slices.Collect(g.s.Supervisors()) {
			if rec.Status == sup.StatusRunning && rec.Name.Depth() == 1 {
				met[g.changes(rec.Name)]++
			}
		}
		g.checkConverges()
	})
	if met["undisturbed"] < 50 || met["disturbed"] < 20 {
		t.Errorf("insufficient coverage: %v", met)
	}
}

// checkConverges brings all nodes up, advances time and checks that no work remains.
func (g *generator) checkConverges() {
	g.settle()
	if g.s.onHold {
		g.apply(Command{Released: &Released{Gen: g.s.gen}})
	}
	for _, n := range nodeNames {
		g.register(n, "exec", "reports")
		g.ask(Command{Drain: &Drain{Node: n, Undo: true}})
	}
	g.settleAndAdvance(60)
	for sv := range g.s.supervisors.All() {
		rec := sv.record
		if rec.Op != nil || len(rec.Queue) > 0 {
			g.rt.Fatalf("%s has the operation %+v and %d waiting requests after settling, want none",
				rec.Name, rec.Op, len(rec.Queue))
		}
		if rec.Status != sup.StatusRunning && rec.Status != sup.StatusStopped {
			g.rt.Fatalf("%s is %s after settling, want running or stopped", rec.Name, rec.Status)
		}
		for c := range sv.children.All() {
			ended := c.Phase == Unplaced && !c.Wants && c.Spec.Restart == sup.Transient && c.LastExit != nil && c.LastExit.Reason.Clean()
			if c.Phase != Running && !ended && !c.Halted {
				g.rt.Fatalf("the %s child %s is %s after the exit %+v, want it running, halted or cleanly ended",
					c.Spec.Restart, c.Key, c.Status(g.s.clock), c.LastExit)
			}
		}
	}
	if n := g.s.requests.waiting(); n != 0 {
		g.rt.Fatalf("%d requests are pending", n)
	}
}

// settleAndAdvance settles the nodes repeatedly, each time advancing the clock beyond the longest backoff.
func (g *generator) settleAndAdvance(times int) {
	g.placing = true
	for range times {
		g.settle()
		g.commit(g.entryAfter(40e9, Command{Tick: &Tick{}}))
	}
	g.settle()
}

// changes applies a manifest and returns the outcome.
func (g *generator) changes(n sup.Name) string {
	m := g.manifest(n)
	m.Spec = m.Spec.WithDefaults()
	m.Spec.Intensity = &sup.Intensity{MaxRestarts: 100, Within: 1e9}
	children := func() map[sup.ChildID]*Child {
		all := map[sup.ChildID]*Child{}
		for c := range g.s.supervisors.Get(n).children.All() {
			all[c.Key.Child] = c
		}
		return all
	}
	before := children()
	want, refused := g.s.Changes(&m.Spec)
	want = g.s.ReportedChanges(n, want)
	request := g.ask(Command{ApplyManifest: m})
	disturbed := g.injectFault(n)
	// Children are replaced in turn, and each may wait for a timer, as may the injected fault.
	g.settleAndAdvance(len(before) + len(m.Spec.Children) + 2)
	o, _, _ := g.s.Outcome(request)
	switch {
	case o == nil:
		g.rt.Fatalf("the change of %s did not complete", n)
	case o.Problem != nil && (refused == nil || refused.Code == o.Problem.Code):
		return string(o.Problem.Code)
	case o.Problem != nil || refused != nil:
		g.rt.Fatalf("the change of %s failed with %v, but the dry run returned %v", n, o.Problem, refused)
	}
	if d := cmp.Diff(want, o.Changes); d != "" {
		g.rt.Fatalf("the applied changes differ from the dry run:\n%s", d)
	}
	if g.s.Supervisor(n).Status != sup.StatusRunning {
		return "stopped" // a significant child exited (S38)
	}
	if disturbed {
		return "disturbed"
	}
	if more, _ := g.s.Changes(&m.Spec); len(more) > 0 {
		g.rt.Fatalf("differences remain after the change of %s: %v", n, more)
	}
	restarts := map[sup.ChildID]uint64{}
	for _, c := range want {
		if c.Action == sup.ChangeRestart {
			restarts[c.Child] = 1
		}
	}
	for id, c := range children() { // replaced independently, in any order
		if b := before[id]; b != nil && (c.RestartCount-b.RestartCount != restarts[id] || restarts[id] == 0 && c.Inc != b.Inc) {
			g.rt.Fatalf("%s changed from %+v to %+v; want %d restarts", c.Key, b, c, restarts[id])
		}
	}
	return "undisturbed"
}

// injectFault may inject a fault during a change.
func (g *generator) injectFault(n sup.Name) bool {
	for range g.n("steps of it", 4) {
		if r := g.next(); r != nil {
			g.apply(Command{Report: r})
		}
	}
	up := g.slots(func(c *Child) bool { return c.Key.Supervisor == n && c.Phase == Running && c.Node != "" })
	switch g.n("disturbance", 8) {
	case 0:
		if len(up) > 0 {
			c := pick(g, "who crashes", up)
			g.world.report(c.Key, ReportEnded, sup.ExitError, "boom")
			return true
		}
	case 1, 2:
		node := pick(g, "node", nodeNames)
		g.apply(Command{NodeDown: &NodeDown{Node: node, Session: g.s.Node(node).Session}})
		g.register(node, "exec", "reports")
		return true
	case 3, 4:
		g.reboot()
	}
	return false
}
