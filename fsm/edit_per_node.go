package fsm

import "slices"

// markUnsynced has the members of sv's per-node sets compared with the nodes once sv is idle.
func (tx *txn) markUnsynced(sv *supervisor) {
	if slices.ContainsFunc(sv.record.Spec.EmptySets, isPerNodeSet) {
		tx.edit(sv).Unsynced = true
	}
}

// excuseMember lets operations continue without a member whose node is absent.
func (tx *txn) excuseMember(sv *supervisor, c *Child) *Child {
	c = tx.editChild(sv, c)
	if !c.Started() {
		c.waiveFirstStart()
		tx.countInitDone(sv)
	}
	tx.finishPart(sv, c, nil)
	return c
}
