package fsm

import (
	"bytes"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// Check detects a violation of each invariant.
func TestCheckSeesBrokenInvariants(t *testing.T) {
	w1, w2 := key("pool", "w1"), key("pool", "w2")
	g1, g2, g3 := key("group", "g1"), key("group", "g2"), key("group", "g3")
	edited := func(s *State, k sup.Key, change func(c *Child)) {
		tr := s.supervisors.Get(k.Supervisor)
		change(s.begin().editChild(tr, tr.children.Get(k.Child)))
	}
	record := func(s *State, n sup.Name, change func(rec *Supervisor)) {
		change(s.begin().edit(s.supervisors.Get(n)))
	}
	for _, c := range []struct {
		name, invariant string
		damage          func(s *State)
	}{
		{"a slot on an unknown node", "C2", func(s *State) { edited(s, w1, func(c *Child) { c.LastNode, c.Node = "n9", "n9" }) }},
		{"a running slot that wants a node", "C1", func(s *State) { edited(s, w1, func(c *Child) { c.Wants = true }) }},
		{"a free slot with an incarnation", "C1", func(s *State) { edited(s, w2, func(c *Child) { c.Inc.Index = 4 }) }},
		{"a slot that stops for no reason", "C1", func(s *State) {
			edited(s, w1, func(c *Child) { c.Phase = Stopping })
			s.supervisors.Get("pool").active--
		}},
		{"a stop owed without a hold", "C1", func(s *State) { edited(s, w2, func(c *Child) { c.Why = WhyTerminate }) }},
		{"a child that never ran and never will", "C1", func(s *State) { edited(s, w2, func(c *Child) { c.LastNode = "" }) }},
		{"a slot held in a previous session", "C2", func(s *State) { edited(s, w1, func(c *Child) { c.Session.Seq-- }) }},
		{"a slot held by a dead node", "C2", func(s *State) { s.begin().setNode(s.member("n1"), MemberDown) }},
		{"a future incarnation", "C2", func(s *State) { edited(s, w1, func(c *Child) { c.Inc.Index = s.index + 1 }) }},
		{"an incarnation of another generation", "C2", func(s *State) { edited(s, w1, func(c *Child) { c.Inc.Gen = 9 }) }},
		{"a slot missing on its node", "C3", func(s *State) { s.member("n1").slots.drop(s.Child(w1).Seat) }},
		{"a slot listed twice", "C3", func(s *State) { s.wanting.add(s.Child(w1)) }},
		{"an old record in a list", "C3", func(s *State) { c := *s.Child(w1); s.member("n1").slots.set(&c) }},
		{"a wrong digest of running slots", "C9", func(s *State) { s.member("n1").running.digest++ }},
		{"a removed member that is still indexed", "C9", func(s *State) { s.byName["n9"] = s.members[0] }},
		{"members out of order", "C3", func(s *State) { s.members = append(s.members, s.members[0]) }},
		{"a child of another supervisor", "C4", func(s *State) { edited(s, w2, func(c *Child) { c.Key.Supervisor = "none" }) }},
		{"an order behind the next", "C4", func(s *State) { record(s, "pool", func(rec *Supervisor) { rec.NextOrder = 1 }) }},
		{"children out of order", "C4", func(s *State) { edited(s, w2, func(c *Child) { c.Order = 1 }) }},
		{"a running supervisor with an operation", "C5", func(s *State) { record(s, "pool", func(rec *Supervisor) { rec.Op = &Op{Kind: OpGroup} }) }},
		{"a stop with no child to wait for", "C5", func(s *State) {
			record(s, "pool", func(rec *Supervisor) { rec.Status, rec.Op = sup.StatusStopping, &Op{Kind: opStopping} })
		}},
		{"a stopped supervisor with children", "C5", func(s *State) { record(s, "pool", func(rec *Supervisor) { rec.Status = sup.StatusStopped }) }},
		{"a start that lost count", "C5", func(s *State) {
			record(s, "slow", func(rec *Supervisor) { op := *rec.Op; op.Left++; rec.Op = &op })
		}},
		{"an orphaned pending request", "C6", func(s *State) { ordered.Add(&s.requests.pending, &request{Key: "x"}) }},
		{"a child's request that is not pending", "C6", func(s *State) { edited(s, w1, func(c *Child) { c.Waiters = []Waiter{{Key: "x"}} }) }},
		{"an orphaned message", "C6", func(s *State) { ordered.Add(&s.requests.delivering, &request{Key: "x"}) }},
		{"a reply that is not counted", "C6", func(s *State) {
			ordered.Add(&s.requests.client, &request{Key: "x", Born: s.clock, Outcome: &Outcome{Reply: []byte("1")}})
		}},
		{"a window ahead of the clock", "C7", func(s *State) { record(s, "pool", func(rec *Supervisor) { rec.Stamps = []int64{s.clock + 1} }) }},
		{"a window that is not sorted", "C7", func(s *State) { record(s, "pool", func(rec *Supervisor) { rec.Stamps = []int64{2, 1} }) }},
		{"a window over its limit", "C7", func(s *State) { record(s, "pool", func(rec *Supervisor) { rec.Stamps = []int64{1, 2, 3, 4} }) }},
		{"a gap between events", "C8", func(s *State) { s.history.newest++ }},
		{"a chunk with another first event", "C8", func(s *State) { s.history.chunks[0].First++ }},
		{"a wrong running count", "C9", func(s *State) { s.supervisors.Get("pool").active++ }},
		{"a wrong count by node", "C9", func(s *State) { s.supervisors.Get("pool").occupy("n2", 1) }},
		{"a wrong due count", "C9", func(s *State) { s.supervisors.Get("group").dues++ }},
		{"a slot that runs and is due", "C1", func(s *State) { edited(s, g1, func(c *Child) { c.Due = true }) }},
		{"a slot that is both due and waiting for a node", "C1", func(s *State) { edited(s, w2, func(c *Child) { c.Due, c.Wants = true, true }) }},
		{"a due child that the scan skips", "C11", func(s *State) {
			sv := s.supervisors.Get("group")
			s.begin().queueStart(sv, s.Child(g2))
			sv.dueFrom = 99
		}},
		{"a child that is due and not started", "C11", func(s *State) { s.begin().queueStart(s.supervisors.Get("group"), s.Child(g2)) }},
		{"two children that start at once", "C11", func(s *State) {
			sv := s.supervisors.Get("group")
			s.begin().requestPlacement(sv, s.Child(g2))
			s.begin().requestPlacement(sv, s.begin().free(sv, s.Child(g3), sup.ExitError, ""))
		}},
		{"a group operation that does nothing", "C11", func(s *State) { record(s, "group", func(rec *Supervisor) { rec.Op = &Op{Kind: OpGroup} }) }},
		{"a cursor without a group", "C11", func(s *State) {
			s.begin().requestPlacement(s.supervisors.Get("group"), s.Child(g2))
			record(s, "group", func(rec *Supervisor) { rec.Op = &Op{Kind: OpGroup, Cursor: 1} })
		}},
		{"a cursor before its group", "C11", func(s *State) {
			record(s, "group", func(rec *Supervisor) { rec.Op = &Op{Kind: OpGroup, Down: 2, Cursor: 1} })
		}},
		{"a group waiting for a child that was not asked to stop", "C12", func(s *State) {
			record(s, "group", func(rec *Supervisor) { rec.Op = &Op{Kind: OpGroup, Down: 1, Cursor: 3} })
		}},
		{"a child behind the cursor that is not due", "C12", func(s *State) {
			s.begin().stopSlot(s.supervisors.Get("group"), s.Child(g1), whyGroup)
			record(s, "group", func(rec *Supervisor) { rec.Op = &Op{Kind: OpGroup, Down: 1, Cursor: 1} })
		}},
		{"a running supervisor out of sync with its parent", "C14", func(s *State) {
			edited(s, key("tree", "db"), func(c *Child) { c.Phase = Placed })
			s.supervisors.Get("tree").active--
		}},
		{"a stopped supervisor out of sync with its parent", "C14", func(s *State) {
			record(s, "tree/db", func(rec *Supervisor) { rec.Status, rec.Op, rec.Stopped = sup.StatusStopped, nil, 1 })
		}},
		{"an orphaned sub-supervisor", "C14", func(s *State) {
			sv := s.supervisors.Get("tree")
			ordered.Delete(&sv.children, "db")
			sv.subs, sv.active = 0, 0
			sv.occupy("", -1)
		}},
		{"a supervisor with a node", "C1", func(s *State) { edited(s, key("tree", "db"), func(c *Child) { c.Inc.Index = 3 }) }},
		{"a wrong count of supervisors among the children", "C9", func(s *State) { s.supervisors.Get("tree").subs++ }},
		{"a wrong count of supervisors", "C9", func(s *State) { s.running++ }},
	} {
		w := newWorld(t)
		w.register("n1")
		w.register("n2")
		w.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec("pool", child("w1", sup.Permanent), child("w2", sup.Transient)), Home: "n1"}})
		w.settle()
		w.report(w2, ReportEnded, sup.ExitNormal, "")
		group := spec("group", child("g1", sup.Permanent), child("g2", sup.Transient), child("g3", sup.Permanent))
		group.Strategy = sup.RestForOne
		w.ask(Command{StartSupervisor: &StartSupervisor{Spec: group, Home: "n1"}})
		w.settle()
		w.report(g2, ReportEnded, sup.ExitNormal, "")
		w.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec("slow", child("w1", sup.Permanent)), Home: "n2"}})
		w.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec("tree", sup.ChildSpec{ID: "db", Supervisor: &sup.Spec{}}), Home: "n1"}})
		c.damage(w.s)
		err := w.s.Check()
		if err == nil || !strings.HasPrefix(err.Error(), c.invariant+":") {
			t.Errorf("%s: Check returned %v, want %s", c.name, err, c.invariant)
		}
		if s, err := Restore(bytes.NewReader(snapshot(t, w.s))); err == nil && s.Check() != nil {
			t.Errorf("%s: Restore neither rejected nor repaired it: %v", c.name, s.Check())
		}
	}
}
