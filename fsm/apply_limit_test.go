package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// loopUntilStopped simulates a bug that keeps a supervisor changing for as long as it runs.
func loopUntilStopped(t tb, s *State, name sup.Name) (steps int) {
	t.Helper()
	tx := s.begin()
	tx.childBudget = entryBudget(0)
	tx.touch(s.supervisors.Get(name))
	tx.advanceWith(func(tx *txn, sv *supervisor) {
		tx.advance(sv)
		if steps++; sv.record.Name == name && !sv.record.stopping() && sv.record.Status != sup.StatusStopped {
			tx.touch(sv)
		}
	})
	s.Apply(s.index+1, Entry{Wall: s.wall})
	tx.enforceRetention()
	if err := s.Check(); err != nil {
		t.Fatalf("after the step limit stopped %s: %v", name, err)
	}
	return steps
}

func TestStepLimitStopsOnlyTheLoopingTree(t *testing.T) {
	for _, looping := range []sup.Name{"app", "app/sub"} {
		p := newPlayer(t, format.Version)
		p.run("nodes n1 | start app sub{;x} y | finish | start other z | finish | keep app/y 1")
		replica := copyOf(t, p.s)
		if a, b := loopUntilStopped(t, p.s, looping), loopUntilStopped(t, replica, looping); a != b || a < maxSteps {
			t.Errorf("the replicas stopped after %d and %d steps", a, b)
		}
		if !bytes.Equal(snapshot(t, p.s), snapshot(t, replica)) {
			t.Error("the replicas differ")
		}
		p.settle()
		if rec := p.s.Supervisor("app"); rec.Status != sup.StatusStopped || rec.Reason != sup.ReasonStepLimitExceeded {
			t.Errorf("app is %s (%s)", rec.Status, rec.Reason)
		}
		if app, other := p.s.Health("app").Status, p.s.Health("other").Status; app != sup.HealthFailed || other != sup.HealthHealthy {
			t.Errorf("app is %s and other is %s", app, other)
		}
		p.run("start app sub{;x} y | finish")
		p.wantCheckpoints("app/y=1")
	}
}

// Empty sub-supervisors start and stop without a report, so one entry takes all their steps.
func TestStepLimitAllowsLargestTree(t *testing.T) {
	w := newWorld(t)
	m := sup.Spec{Name: "app", Strategy: sup.OneForAll}
	for i := range searchSize(maxSteps*2/3, maxSteps*2/3, maxSupervisors-1) {
		m.Children = append(m.Children, sup.ChildSpec{ID: sup.ChildID(fmt.Sprint("s", i)), Supervisor: &sup.Spec{}})
	}
	w.s.Apply(w.s.index+1, Entry{Commands: []Command{{StartSupervisor: &StartSupervisor{Spec: m.WithDefaults()}}}})
	if rec := w.s.Supervisor("app"); rec.Status != sup.StatusRunning {
		t.Errorf("app is %s (%s)", rec.Status, rec.Reason)
	}
}

func TestRunawayWorkPanics(t *testing.T) {
	var recurse func(*txn, *supervisor)
	recurse = func(tx *txn, sv *supervisor) {
		if tx.edit(sv) != nil {
			recurse(tx, sv)
		}
	}
	for want, step := range map[string]func(*txn, *supervisor){"although it was stopped": (*txn).touch, "unbounded recursion": recurse} {
		t.Run(want, func(t *testing.T) {
			p := newPlayer(t, format.Version)
			p.run("nodes n1 | start app a | finish")
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("panic: %s", got)
				}
			}()
			tx := p.s.begin()
			tx.touch(p.s.supervisors.Get("app"))
			tx.advanceWith(step)
		})
	}
}

// Release 82fc3d2 wrote this log and hangs in its last entry, which adds the child "web" after the
// replica set "web".
func TestLogWithSelfDependencyOpens(t *testing.T) {
	w := &world{t: t, s: New(), placing: true}
	for _, b := range readLogs(t, "testdata/self_dependency.v3.log")[0] {
		w.commit(mustDecode(t, b))
	}
	w.apply()
	w.settle()
	w.reboot()
	if h := w.s.Health("app"); w.s.Version() != 3 || h.Ready != 3 {
		t.Errorf("version %d, health %+v", w.s.Version(), h)
	}
}

func TestStartChildConflictsWithSiblings(t *testing.T) {
	const children = `{"id": "web", "command": "/$V", "count": 3, "port": 80}, {"id": "none", "command": "/$V", "count": 0},
		{"id": "tmp", "command": "/$V", "count": 1, "restart": "temporary"},
		{"id": "api", "command": "/$V", "port": 90, "publish": 91},
		{"id": "exp", "command": "/$V", "port": 92, "per_node": true, "require": {"zone": "none"}},
		{"id": "a", "command": "/$V"}, {"id": "b", "command": "/$V", "after": ["a"]}, {"id": "c", "command": "/$V", "after": ["b"]}`
	w := newWorld(t)
	w.register("n1")
	w.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, children, "v1")}})
	w.settle()
	w.ask(Command{TerminateChild: &TerminateChild{Key: key("app", "a")}})
	w.ask(Command{TerminateChild: &TerminateChild{Key: key("app", "web.2")}})
	w.settle()
	for _, test := range []struct {
		spec sup.ChildSpec
		want string
	}{
		{sup.ChildSpec{ID: "web"}, `belongs to the replica set "web"`},
		{sup.ChildSpec{ID: "web.2"}, `belongs to the replica set "web"`},
		{sup.ChildSpec{ID: "none"}, `belongs to the replica set "none"`},
		{sup.ChildSpec{ID: "a", After: []sup.ChildID{"c"}}, "would wait for itself"},
		{sup.ChildSpec{ID: "a", Restart: sup.Temporary}, "cannot be temporary"},
		{sup.ChildSpec{ID: "x", After: []sup.ChildID{"tmp"}}, "is temporary"},
		{sup.ChildSpec{ID: "x", Port: 82}, `overlaps with child "web.3"`},
		{sup.ChildSpec{ID: "x", Supervisor: &sup.Spec{Children: []sup.ChildSpec{{ID: "y", Port: 80}}}}, "overlaps"},
		{sup.ChildSpec{ID: "x", Port: 91}, "port 91 is published"},
		{sup.ChildSpec{ID: "x", Port: 92}, `overlaps with child "exp"`},
		{sup.ChildSpec{ID: "x", Port: 93, Publish: sup.Publish{{Listen: "127.0.0.1:90"}}}, `is the port of child "api"`},
		{sup.ChildSpec{ID: "web.4", Port: 83, After: []sup.ChildID{"web", "c"}}, ""},
		{sup.ChildSpec{ID: "a"}, ""},
	} {
		test.spec.Behavior = sup.ExecBehavior
		w.ask(Command{StartChild: &StartChild{Supervisor: "app", Spec: new(test.spec.WithDefaults())}})
		p := w.last.Results[0].Problem
		if (p == nil) != (test.want == "") || p != nil && !strings.Contains(p.Detail, test.want) {
			t.Errorf("starting the child %s: got the problem %v, want one that contains %q (none if empty)",
				compact(test.spec), p, test.want)
		}
	}
}
