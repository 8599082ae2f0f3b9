package fsm

import "slices"

// A per-node set has one child, called a member, on each matching node (state_per_node.go).

// markUnsynced notes that the members of the per-node sets of sv may no longer match the nodes.
// syncPerNodeSets corrects them once sv has no operation in progress.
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
