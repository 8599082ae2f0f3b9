package fsm

import sup "github.com/supnode/supnode/supervisor"

// significantEnds stops the supervisor if a child's exit triggers auto_shutdown (S38). Stopping
// with a group does not.
func (tx *txn) significantEnds(sv *supervisor, c *Child) {
	if !c.Spec.Significant || sv.awaitsApply(c) || sv.record.stopping() || !sv.record.Spec.AutoShutdown.Stops(sv.significant()) {
		return
	}
	tx.stop(sv, sup.ReasonShutdown, nil)
}

// significant reports whether any significant child is unfinished, which includes pending and
// manually stopped ones. The search resumes at the previous match to avoid quadratic cost.
func (sv *supervisor) significant() bool {
	if sv.record.Spec.AutoShutdown != sup.AllSignificant {
		return false
	}
	rows := sv.children.Rows()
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
