package fsm

// restartGroup makes those run again that the strategy puts in reach of a child that failed and is to run again (S8, S9).
// They go down in reverse start order, and start in order when all of them are down. A failure while a group goes down or
// comes up lets it go down from where the strategy says (S11).
func (s *State) restartGroup(sv *supervisor, failed *Child) {
	from, alone := sv.record.Spec.Strategy.Reach(failed.Order)
	if alone {
		return
	}
	rec := s.edit(sv)
	op := Op{Kind: OpGroup}
	if rec.Op != nil {
		op = *rec.Op
	}
	if op.Down == 0 {
		op.Cursor = rec.NextOrder
	}
	op.Down = from // who is in reach of one that goes down does not fail
	rec.Op = &op
	for _, c := range sv.from(from - 1) {
		if c == nil || c.Phase != Unplaced || c.Due || c.Why != 0 || c.goesByChange() || c.Halted {
			continue
		}
		if c.Wants {
			wait := c.NotBefore // S20
			c = s.queueStart(sv, s.cancelStart(sv, c))
			c.NotBefore = wait
		} else {
			s.queueRestart(sv, c) // a transient one that had ended (S2)
		}
	}
}

// goesDown reports whether a child is in reach of a group that goes down: how it ends makes no difference then.
func (sv *supervisor) goesDown(c *Child) bool {
	return sv.record.Op != nil && sv.record.Op.Down != 0 && c.Order >= sv.record.Op.Down
}

// downNext asks the last child of a group that is not down yet to stop; when none is left the group may come up.
func (s *State) downNext(sv *supervisor) {
	op := *sv.record.Op
	for c := range sv.downTo(op.Down) {
		if c.Phase != Unplaced {
			s.takeDown(sv, c, WhyGroup)
			return
		}
	}
	op.Down, op.Cursor = 0, 0
	s.edit(sv).Op = &op
}
