package fsm

import (
	sup "github.com/supnode/supnode/supervisor"
)

// A child that is stopped manually keeps its record and is marked Halted. It runs again only after
// a manual start, a change of its spec or a new start of its supervisor (S47).

// stopChild stops a child without removing it. Like terminate_child it bypasses the operation
// queue, unless an apply is stopping the child.
func (s *State) stopChild(key string, c *StopChild) Result {
	sv := s.supervisors.get(c.Key.Supervisor)
	switch {
	case sv == nil:
		return refused(s.supervisorNotFound(c.Key.Supervisor))
	case sv.record.Status == sup.StatusStopping || sv.record.Status == sup.StatusStopped:
		return refused(s.supervisorStopped(sv.record))
	}
	if c.Now {
		s.killChild(c.Key)
	}
	if child := sv.children.get(c.Key.Child); child != nil && (child.stoppedByApply() || child.Why == WhyChange || sv.awaitsApply(child)) {
		return s.enqueue(sv, Queued{Key: key, StopChild: c})
	}
	return s.haltChild(sv, key, c)
}

func (s *State) haltChild(sv *supervisor, key string, c *StopChild) Result {
	child := sv.children.get(c.Key.Child)
	switch {
	case child == nil:
		return refused(s.childNotFound(c.Key))
	case child.Why == WhyTerminate:
		return refused(s.terminated(c.Key))
	}
	child = s.answerStartWaiters(sv, child, s.stoppedManually(c.Key))
	if child.OnDemand { // messages must not undo an operator's stop
		child = s.editChild(sv, child)
		child.Spec, child.OnDemand = sv.currentSpec(child), false
	}
	switch {
	case child.Phase != Unplaced:
		s.stopSlot(sv, child, WhyHalt)
		if c.Now {
			s.killChild(c.Key)
		}
	case s.held: // it may still be running somewhere
		child = s.editChild(sv, s.cancelStart(sv, child))
		s.note(child)
		child.Why = WhyHalt
	default:
		s.halt(sv, child)
		return done(c.Key.Supervisor, c.Key.Child)
	}
	s.await(sv, sv.children.get(c.Key.Child), key, true)
	return Result{Status: Pending}
}

// halt marks a free slot as manually stopped. This does not trigger auto_shutdown (S38) or block
// the supervisor's start.
func (s *State) halt(sv *supervisor, c *Child) {
	first := !c.Started()
	s.finishPart(sv, c, nil)
	c = s.editChild(sv, s.cancelStart(sv, sv.children.get(c.Key.Child)))
	s.note(c)
	c.Halted, c.Ran = true, true
	if c.Schedule != nil {
		s.pause(s.cancelRun(c))
	}
	if first {
		s.countInitDone(sv)
	}
}

// answerStops completes the requests that wait for a child to stop.
func (s *State) answerStops(sv *supervisor, c *Child) *Child {
	c, waiters := s.takeWaiters(sv, c, true)
	for _, w := range waiters {
		s.complete(w.Key, &Outcome{Supervisor: c.Key.Supervisor, Child: c.Key.Child})
	}
	return c
}

// killChild kills a stopping child immediately, including its subtree (S48).
func (s *State) killChild(k sup.Key) {
	c := s.Child(k)
	if c == nil || c.Phase != Stopping || c.Now {
		return
	}
	c = s.editChild(s.supervisors.get(k.Supervisor), c)
	s.note(c)
	c.Now = true
	if c.IsSupervisor() {
		s.killChildren(s.supervisors.get(k.Supervisor.Sub(k.Child)))
	}
}

// killChildren makes a stopping supervisor kill all its children immediately.
func (s *State) killChildren(sv *supervisor) {
	if sv.record.Op.Now {
		return
	}
	op := *sv.record.Op
	op.Now, op.Cursor = true, 0 // also kill the children not yet reached
	s.edit(sv).Op = &op
	for c := range sv.children.all() {
		s.killChild(c.Key)
	}
}

// stoppedManually fails the requests that wait for a manually stopped child to run.
func (s *State) stoppedManually(k sup.Key) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeNotRunning, Supervisor: k.Supervisor, Child: k.Child,
		Detail: s.text("child %q of supervisor %q was stopped by another request; restart it to run it again", k.Child, k.Supervisor),
	}
}
