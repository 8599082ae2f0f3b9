package leader

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// A worker on n2 never stops. n2 has 20 s to leave, and n3 has 15 s.
func TestWaitForSurvivorsLeavesLaterChildrenTheirTime(t *testing.T) {
	actor := func(id sup.ChildID, n sup.NodeName, timeout int64) sup.ChildSpec {
		return sup.ChildSpec{ID: id, Behavior: "job", ShutdownTimeout: new(sup.Duration(timeout)), Selector: &sup.Selector{Kind: sup.SelectNode, Node: n}}
	}
	command := func(id sup.ChildID, n sup.NodeName, timeout int64) sup.ChildSpec {
		c := actor(id, n, timeout)
		c.Behavior, c.Args = "exec", []json.RawMessage{[]byte(`{"command":"/app"}`)}
		return c
	}
	type children = []sup.ChildSpec
	movable := func(count int) (all children) { // more than can begin to move at once
		for i := range count {
			c := command(sup.ChildID(fmt.Sprint("web", i)), "n2", 5*second)
			c.Selector.Fallback = sup.SelectLeastLoaded
			all = append(all, c)
		}
		return all
	}
	const whole = 20
	for name, c := range map[string]struct {
		later, otherTree children
		moves            bool
		seconds          int64 // until the wait has ended
	}{
		"nothing follows":          {seconds: whole},
		"a database":               {later: children{command("db", "n2", 8*second)}, seconds: 12},
		"actors in order":          {later: children{actor("a", "n2", 8*second), actor("b", "n2", 5*second)}, seconds: 7},
		"no timeout":               {later: children{actor("a", "n2", -1)}, seconds: 1},
		"another leaving node":     {later: children{command("db", "n3", 8*second)}, seconds: 7},
		"a chain across nodes":     {later: children{command("db", "n3", 8*second), actor("a", "n2", 3*second)}, seconds: 4},
		"a node that stays":        {later: children{command("db", "n1", 8*second)}, seconds: whole},
		"a tree that stops beside": {otherTree: children{actor("a", "n2", 8*second), actor("b", "n2", second)}, seconds: whole},
		"a tree behind a move":     {otherTree: children{command("db", "n2", 8*second)}, moves: true, seconds: 12},
		"moves beside":             {otherTree: movable(12), moves: true, seconds: whole},
		"a database behind moves":  {otherTree: append(movable(12), command("db", "n2", 8*second)), moves: true, seconds: 12},
	} {
		w := commanders(t)
		w.m.cfg.OrderedShutdown = true
		worker := command("worker", "n2", 60*second)
		if c.moves {
			worker.Selector.Fallback = sup.SelectLeastLoaded
		}
		for _, s := range []sup.Spec{{Name: "app", Children: append(c.later, worker)}, {Name: "other", Children: c.otherTree}} {
			w.ask(fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: s.WithDefaults()}})
			for _, child := range s.Children {
				w.settle()
				w.report(sup.Key{Supervisor: s.Name, Child: child.ID}, fsm.ReportRunning, "")
			}
		}
		var at int64
		endsWait := func(f lease.ToAgent) bool {
			return slices.ContainsFunc(f.EndWaits, func(h lease.Held) bool { return h.Key == key("app", "worker") })
		}
		leave := func(n sup.NodeName, seconds int64) {
			w.from(n, lease.FromAgent{Goodbye: &lease.Goodbye{Session: w.session[n], KillWithin: max(1, (seconds-at)*second)}})
		}
		for ; at < whole && !slices.ContainsFunc(w.frames(w.seen(), "n2"), endsWait); at++ {
			leave("n2", whole)
			leave("n3", 15)
			w.step(w.renewal("n1", 0), w.renewal("n2", 0), w.renewal("n3", 0))
			w.run(second)
		}
		w.want(at == c.seconds, "%s: the wait ended after %d s, want %d s", name, at, c.seconds)
	}
}
