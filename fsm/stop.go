package fsm

import (
	"iter"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// stopSupervisor stops a supervisor (S13), failing any start in progress. Stopping a sub-supervisor
// terminates that child of its parent.
func (s *State) stopSupervisor(key string, c *StopSupervisor) Result {
	sv := s.supervisors.get(c.Name)
	if sv == nil {
		return refused(s.supervisorNotFound(c.Name))
	}
	rec := sv.record
	reason := truncate(c.Reason, MaxReason)
	if reason == "" {
		reason = sup.ReasonShutdown
	}
	if k, sub := c.Name.Parent(); sub && rec.Status != sup.StatusStopped {
		byItself := rec.stopping()
		res := s.terminateChild(key, &TerminateChild{Key: k, Now: c.Now})
		if !byItself && sv.record.stopping() {
			s.edit(sv).Reason = reason
		}
		return res
	}
	switch rec.Status {
	case sup.StatusStopped:
		return refused(s.supervisorStopped(rec))
	case sup.StatusStopping:
		op := *rec.Op
		op.Waiters = append(op.Waiters[:len(op.Waiters):len(op.Waiters)], keys(key)...)
		op.Remove = false
		s.edit(sv).Op = &op
	default:
		s.stop(sv, reason, keys(key))
	}
	if c.Now {
		s.killChildren(sv)
	}
	return Result{Status: Pending}
}

// stop begins the stop of a supervisor that starts or runs; a start in progress fails with it.
func (s *State) stop(sv *supervisor, reason string, waiters []string) {
	op := &Op{Kind: OpStopping, Waiters: waiters}
	if rec := sv.record; rec.starting() {
		op.Starters = rec.Op.Starters
		op.Problem = cancelled(rec.Name, reason)
	}
	s.stopAll(sv, reason, op)
}

// exceeded stops a supervisor whose restart intensity is exceeded (S15). One that is still starting fails to start (S12).
func (s *State) exceeded(sv *supervisor) {
	rec := s.edit(sv)
	rec.Exceeded = true
	in := rec.intensity()
	s.emit(sup.Event{
		Type: sup.EventRestartIntensityExceeded, Supervisor: rec.Name, MaxRestarts: &in.MaxRestarts, Within: &in.Within,
	})
	if rec.starting() {
		s.undoStart(sv, s.maxRestartsExceeded(rec))
		return
	}
	s.stopAll(sv, sup.ReasonMaxRestartsExceeded, &Op{Kind: OpStopping})
}

// stopAll begins the stop op: nothing is started any more, requests that wait for a start or a restart fail, and children
// stop in strictly reverse start order, or all at once (S13).
func (s *State) stopAll(sv *supervisor, reason string, op *Op) {
	if sv.record.rolling() { // first, so that the parent's spec of this subtree is current
		stopping := *sv.record
		stopping.Status, stopping.Reason = sup.StatusStopping, reason
		s.finishRollout(sv, s.supervisorStopped(&stopping))
	}
	s.treeStopping(sv)
	rec := s.edit(sv)
	queue, before := rec.Queue, rec.Op
	rec.Status, rec.Reason, rec.Op, rec.Queue = sup.StatusStopping, reason, op, nil
	p := s.supervisorStopped(rec)
	for _, q := range queue {
		s.complete(q.Key, &Outcome{Supervisor: rec.Name, Problem: p})
	}
	s.abortApply(sv, before, p)
	if before != nil {
		s.releaseUnusedNames(rec.Name, before.Rest)
	}
	for c := range sv.children.all() {
		s.cancelRestart(sv, c, p)
	}
}

// cancelRestart prevents a child of a stopping supervisor from restarting.
func (s *State) cancelRestart(sv *supervisor, c *Child, p *sup.Problem) {
	c = s.answerStartWaiters(sv, s.cancelStart(sv, s.setTurn(sv, c, nil)), p)
	if c.Part != 0 {
		c = s.editChild(sv, c)
		c.Part, c.Swap = 0, nil
	}
	if c.Phase == Stopping {
		s.editChild(sv, c).Why = WhyShutdown
	}
}

// stopNext stops the last remaining child, or all concurrently, and completes the operation when
// none is left.
func (s *State) stopNext(sv *supervisor) {
	if sv.record.stopsTogether() && sv.children.len() > 0 {
		s.stopTogether(sv)
		return
	}
	for c := sv.children.last(); c != nil; c = sv.children.last() {
		if c.Phase != Unplaced {
			s.stopAtCursor(sv, c, WhyShutdown)
			return
		}
		s.drop(sv, c, nil)
	}
	s.endStop(sv)
}

// stopAtCursor stops the child at the operation's cursor. Later children have already stopped.
func (s *State) stopAtCursor(sv *supervisor, c *Child, why Why) {
	if sv.record.Op.Cursor != c.Order {
		op := *sv.record.Op
		op.Cursor = c.Order
		s.edit(sv).Op = &op
	}
	if c.Phase != Stopping {
		s.stopSlot(sv, c, why)
	}
}

// downTo iterates backwards from the operation's cursor, or the last child, to the given Order.
func (sv *supervisor) downTo(order uint64) iter.Seq[*Child] {
	rows := sv.children.rows[sv.children.head:]
	if cursor := sv.record.Op.Cursor; cursor != 0 {
		rows = rows[:len(rows)-len(sv.from(cursor))]
	}
	return func(yield func(*Child) bool) {
		for _, c := range slices.Backward(rows) {
			if c != nil && (c.Order < order || !yield(c)) {
				return
			}
		}
	}
}

// endStop ends a stop whose children are gone. The record stays readable (S37), unless the stop undid a start.
func (s *State) endStop(sv *supervisor) {
	rec := s.edit(sv)
	op := rec.Op
	rec.Op, rec.Stamps = nil, nil
	s.running--
	if op.Remove {
		s.supervisors.drop(rec.Name)
		s.forgetBelow(rec)
	} else {
		rec.Status, rec.Stopped = sup.StatusStopped, s.nextTicket()
		s.emit(sup.Event{Type: sup.EventSupervisorStopped, Supervisor: rec.Name, Reason: rec.Reason})
		s.stopped = append(s.stopped, rec.Name)
	}
	s.treeStopped(rec, op.Remove)
	s.limitStopped()
	for _, key := range op.Starters {
		s.complete(key, &Outcome{Supervisor: rec.Name, Problem: op.Problem})
	}
	for _, key := range op.Waiters {
		s.complete(key, &Outcome{Supervisor: rec.Name})
	}
	s.subStopped(rec, op)
}

// forgetBelow removes the stopped sub-supervisors that a failed start created (S12).
func (s *State) forgetBelow(rec *Supervisor) {
	for _, n := range slices.Clone(s.stopped) {
		if sv := s.supervisors.get(n); strings.HasPrefix(string(n), string(rec.Name)+"/") && sv.record.Created >= rec.Created {
			s.forget(sv)
		}
	}
}

// forget removes the record of a stopped supervisor.
func (s *State) forget(sv *supervisor) {
	if sv.record.Status != sup.StatusStopped || sv.children.len() > 0 {
		panic("fsm: stop: a supervisor that is not stopped is forgotten")
	}
	s.supervisors.drop(sv.record.Name)
	for i, n := range s.stopped {
		if n == sv.record.Name {
			s.stopped = append(s.stopped[:i:i], s.stopped[i+1:]...)
			return
		}
	}
}
