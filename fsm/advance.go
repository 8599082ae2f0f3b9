package fsm

import sup "github.com/supnode/supnode/supervisor"

// touch notes that a supervisor changed.
func (s *State) touch(sv *supervisor) {
	if !sv.touched {
		sv.touched = true
		s.turn.touched = append(s.turn.touched, sv)
	}
}

// advanceAll advances every supervisor that has changed, until nothing changes any more.
func (s *State) advanceAll() {
	for len(s.turn.touched) > 0 {
		sv := s.turn.touched[0]
		if len(s.turn.touched) == 1 {
			s.turn.touched = s.turn.touched[:0] // keep the capacity for the next command
		} else {
			s.turn.touched = s.turn.touched[1:]
		}
		sv.touched = false
		if s.supervisors.get(sv.record.Name) == sv {
			s.advance(sv)
		}
	}
}

// advance takes the next steps of a supervisor's operation. It depends only on the state, so a new
// leader or a restored replica continues where the last one stopped. While the state is Held,
// stops and ordered starts wait.
func (s *State) advance(sv *supervisor) {
	s.paceSupervisor(sv)
	if sv.record.restarting() && !sv.record.awaitsRollout() {
		s.finishRestart(sv)
	}
	rec := sv.record
	switch {
	case rec.Status == sup.StatusStopped:
	case rec.stopping():
		if !s.held {
			s.stopNext(sv)
		}
	case !rec.Spec.Strategy.InOrder():
		if rec.starting() && rec.Op.Left == 0 {
			s.startDone(sv)
			s.runQueue(sv)
		}
		if rec.applying() && !s.held && s.stepApply(sv) && sv.record.Op.Left == 0 && !sv.record.awaitsRollout() {
			s.finishApply(sv)
			s.runQueue(sv)
		}
	case !s.held:
		s.stepInOrder(sv)
	}
}

// stepInOrder advances a supervisor whose children start in order (S10). Pending stops finish
// first; the next due child starts only when no sibling is starting or stopping.
func (s *State) stepInOrder(sv *supervisor) {
	if sv.record.Op != nil && sv.record.Op.Down != 0 {
		s.stopNextInGroup(sv)
	}
	if sv.record.applying() && sv.record.Op.Down == 0 && !s.stepApply(sv) {
		return
	}
	if !sv.inTransition() {
		switch {
		case sv.record.starting():
			s.startDone(sv)
		case sv.record.applying():
			s.finishApply(sv)
		case sv.record.Op != nil:
			s.edit(sv).Op = nil
		}
		s.runQueue(sv)
	}
	if !sv.inTransition() {
		return
	}
	if sv.record.Op == nil {
		s.edit(sv).Op = &Op{Kind: OpGroup}
	}
	if sv.busy() == 0 && sv.dues > 0 {
		c := s.requestPlacement(sv, sv.nextDue())
		if op := *sv.record.Op; op.NotBefore > 0 && c.Wants { // all of the group waits with its first
			c.NotBefore, op.NotBefore = max(c.NotBefore, op.NotBefore), 0
			s.edit(sv).Op = &op
		}
	}
	s.takeOverBlocked(sv)
}

// inTransition reports whether an ordered supervisor has children that are starting, stopping or due to
// do either.
func (sv *supervisor) inTransition() bool {
	return sv.record.Spec.Strategy.InOrder() && (sv.busy() > 0 || sv.dues > 0 || sv.record.Op != nil && sv.record.Op.Down != 0 ||
		sv.record.hasUnaddedChildren() || sv.record.awaitsRollout())
}

// nextDue is the first child in the start order that is due; nil = none.
func (sv *supervisor) nextDue() *Child {
	if sv.dues == 0 {
		return nil
	}
	for _, c := range sv.from(max(sv.dueFrom, 1) - 1) {
		if c != nil && c.Due {
			sv.dueFrom = c.Order
			return c
		}
	}
	panic("fsm: advance: a child that is due is not found")
}
