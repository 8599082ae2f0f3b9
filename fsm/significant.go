package fsm

import sup "github.com/supnode/supnode/supervisor"

// significantEnds stops the supervisor when the end of a child is what its auto_shutdown waits for (S38). How a child goes down with
// its group is no end.
func (s *State) significantEnds(sv *supervisor, c *Child) {
	if !c.Spec.Significant || sv.awaitsApply(c) || sv.record.stopping() || !sv.record.Spec.AutoShutdown.Stops(sv.significant()) {
		return
	}
	s.stop(sv, sup.ReasonShutdown, nil)
}

// significant reports whether a significant child has not ended: it runs, is on its way up or down, waits, or was stopped by hand. It looks from where
// it found one last: each end in a supervisor of many children would pass over all that ended before, else.
func (sv *supervisor) significant() bool {
	if sv.record.Spec.AutoShutdown != sup.AllSignificant {
		return false
	}
	rows := sv.children.rows[sv.children.head:]
	at := len(rows) - len(sv.from(sv.unended))
	for i := range rows {
		c := rows[(at-1-i+len(rows))%len(rows)]
		if c != nil && c.Spec.Significant && (c.Phase != Unplaced || c.Wants || c.Due || c.Why != 0 || c.Part == PartReplaced || sv.awaitsApply(c) || c.Halted) {
			sv.unended = c.Order
			return true
		}
	}
	return false
}
