package fsm

import (
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// submitChildRequest executes start_child or restart_child, or queues it behind the current operation
// (protocol.md, Group operations).
func (s *State) submitChildRequest(key string, name sup.Name, q Queued) Result {
	sv := s.supervisors.get(name)
	switch {
	case sv == nil:
		return refused(s.supervisorNotFound(name))
	case sv.record.Status == sup.StatusStopping || sv.record.Status == sup.StatusStopped:
		return refused(s.supervisorStopped(sv.record))
	}
	return s.enqueue(sv, q)
}

// enqueue executes a request, or queues it behind the current operation.
func (s *State) enqueue(sv *supervisor, q Queued) Result {
	switch {
	case sv.record.Op == nil && len(sv.record.Queue) == 0 || s.isPending(sv, q):
		return s.runQueued(sv, q)
	case sv.record.restarting() && !sv.record.Spec.Strategy.InOrder() && (q.StartChild != nil || q.RestartChild != nil):
		return s.runQueued(sv, q)
	case q.ApplyManifest != nil && s.blockingChild(sv) != nil:
		return s.runQueued(sv, q)
	case len(sv.record.Queue) >= MaxQueue:
		return refused(busy(fmt.Sprintf("%d requests are already queued for supervisor %s; try again later", MaxQueue, sv.record.Name), MaxQueue))
	}
	rec := s.edit(sv)
	rec.Queue = append(rec.Queue[:len(rec.Queue):len(rec.Queue)], q)
	return Result{Status: Pending}
}

// isPending reports whether a request restarts a child that is about to start or awaits a node.
// Such a request is not queued behind the operation that waits for the child.
func (s *State) isPending(sv *supervisor, q Queued) bool {
	op := sv.record.Op
	if q.RestartChild == nil || op == nil || op.Kind == OpApplying && op.Next != nil {
		return false
	}
	c := sv.children.get(q.RestartChild.Key.Child)
	return c != nil && (c.Wants && op.Kind != OpStarting || s.lacksNode(c))
}

func (s *State) runQueued(sv *supervisor, q Queued) Result {
	switch {
	case q.StartChild != nil:
		return s.startChild(sv, q.Key, q.StartChild)
	case q.ApplyManifest != nil:
		return s.beginApply(sv, q.Key, q.ApplyManifest)
	case q.RollingRestart != nil:
		return s.beginRestart(sv, q.Key, q.RollingRestart)
	case q.StopChild != nil:
		return s.haltChild(sv, q.Key, q.StopChild)
	}
	return s.restartChild(sv, q.Key, q.RestartChild)
}

// startChild adds a child; the request is done when its init has returned (S31).
func (s *State) startChild(sv *supervisor, key string, c *StartChild) Result {
	rec := sv.record
	if rec.simple() {
		return s.startFromTemplate(sv, key, c)
	}
	switch {
	case c.Spec == nil || len(c.Args) > 0:
		return refused(s.wrongStrategy(rec))
	case sv.children.get(c.Spec.ID) != nil:
		return refused(s.duplicateChild(rec.Name, c.Spec.ID))
	case sv.children.len() >= MaxChildren:
		return refused(s.quota(rec.Name, c.Spec.ID, "children of a supervisor", MaxChildren))
	}
	if p := s.mayName(rec.Name, []sup.ChildSpec{*c.Spec}, ""); p != nil {
		return refused(p)
	}
	if p := sv.checkAfter(c.Spec); p != nil {
		return refused(p)
	}
	if p := mayKeep(rec, c.Spec); p != nil {
		return refused(p)
	}
	if sub := c.Spec.Supervisor; sub != nil {
		if s.running+sub.Supervisors() > MaxSupervisors {
			return refused(s.quota(rec.Name, c.Spec.ID, "supervisors", MaxSupervisors))
		}
		if p := s.maySub(rec.Name, c.Spec); p != nil {
			return refused(p)
		}
	}
	if why := rec.Spec.ScheduleConflict(rec.Name.Depth()); why != "" && c.Spec.Schedule != nil {
		return refused(sup.InvalidSpec([]sup.FieldError{{Location: "schedule", Message: why}}))
	}
	s.markEdited(rec.Name)
	if c.Spec.Schedule != nil {
		return done(rec.Name, s.addChild(sv, *c.Spec).Key.Child)
	}
	s.await(sv, s.addChild(sv, *c.Spec), key, false)
	return Result{Status: Pending}
}

// restartChild stops a child and starts it again, uncounted; the request is done when it runs, or its first start has failed (S33).
func (s *State) restartChild(sv *supervisor, key string, ask *RestartChild) Result {
	k := ask.Key
	c := sv.children.get(k.Child)
	switch {
	case c == nil:
		return refused(s.childNotFound(k))
	case c.Schedule != nil:
		return refused(conflict(k, "cannot restart the scheduled child %s; use `supnode schedules run` or `supnode schedules resume`", k))
	case c.Why == WhyTerminate:
		return refused(s.terminated(k))
	case s.version >= 2 && c.Phase == Running:
		if p := s.checkPlaceable(sv, c, c.Spec, "now"); p != nil {
			return refused(p)
		}
	}
	if c.Crashes != 0 {
		c = s.editChild(sv, c)
		c.Crashes = 0 // reset the backoff (S20)
	}
	switch {
	case c.Wants:
		c = s.editChild(sv, c)
		c.NotBefore, c.Avoid = 0, nil
		c.PendingReason = "" // report it again if there is still no node
		s.note(c)
	case c.Due: // it starts when its turn comes
	case c.Phase == Unplaced && c.Why == 0:
		c = s.queueRestart(sv, c)
	case c.Phase == Unplaced:
		c = s.editChild(sv, c)
		c.Why = WhyRestart
	default:
		s.stopSlot(sv, c, WhyRestart)
		if ask.Now {
			s.killChild(k)
		}
		c = sv.children.get(k.Child)
	}
	s.await(sv, c, key, false)
	return Result{Status: Pending}
}

// terminateChild stops and removes a child (S32). It interrupts any operation except the
// supervisor's stop.
func (s *State) terminateChild(key string, c *TerminateChild) Result {
	sv := s.supervisors.get(c.Key.Supervisor)
	if sv == nil {
		return refused(s.supervisorNotFound(c.Key.Supervisor))
	}
	if sv.record.Status == sup.StatusStopping || sv.record.Status == sup.StatusStopped {
		return refused(s.supervisorStopped(sv.record))
	}
	child := sv.children.get(c.Key.Child)
	if child == nil {
		s.leaveOut(sv, c.Key.Child)
		return refused(s.missing(sv, c.Key))
	}
	s.markEdited(c.Key.Supervisor)
	if child = s.leaveRollout(sv, child); child.Phase != Unplaced {
		s.stopSlot(sv, child, WhyTerminate)
		if c.Now {
			s.killChild(c.Key)
		}
		child = s.answerStartWaiters(sv, sv.children.get(c.Key.Child), s.terminated(c.Key))
		s.await(sv, child, key, true)
		return Result{Status: Pending}
	}
	if s.held {
		child = s.answerStartWaiters(sv, s.cancelStart(sv, child), s.terminated(c.Key))
		child = s.editChild(sv, child)
		s.note(child)
		child.Why = WhyTerminate
		s.await(sv, child, key, true)
		return Result{Status: Pending}
	}
	s.finishChild(sv, child, s.terminated(c.Key))
	return done(c.Key.Supervisor, c.Key.Child)
}

// finishChild removes a child that finished or was terminated. Requests waiting for it to run fail
// with p.
func (s *State) finishChild(sv *supervisor, c *Child, p *sup.Problem) {
	s.remove(sv, c, p)
	s.significantEnds(sv, c)
}

// remove removes a child from a live supervisor. A start that was waiting for the child continues
// without it.
func (s *State) remove(sv *supervisor, c *Child, p *sup.Problem) {
	first := !c.Started()
	s.drop(sv, c, p)
	s.deleteCheckpoints(c)
	if n := sv.record.Name; n == topLevel(n) && !sv.record.simple() {
		s.markEdited(n) // an earlier export lists the child and would run it again
	}
	if first {
		s.countInitDone(sv)
	}
}

// queueRestart queues a restart of an unplaced child and counts it, unless the child has never run
// (S22).
func (s *State) queueRestart(sv *supervisor, c *Child, avoid ...sup.NodeName) *Child {
	c = s.queueStart(sv, c)
	if c.Started() {
		c.RestartCount++
	}
	c.Avoid = avoid
	return c
}
