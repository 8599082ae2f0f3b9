package fsm

import "github.com/supnode/supnode/internal/format/feature"

// While a group stops, Op.Down is the Order of its first child, and Op.Cursor moves from its last child
// down to that one. Op.Down is 0 if no group is stopping.

// restartGroup restarts the siblings that the strategy ties to a failed child (S8, S9). They stop
// in reverse start order and then start in order. Another failure meanwhile restarts the group
// again (S11).
func (tx *txn) restartGroup(sv *supervisor, failed *Child) {
	from, alone := sv.record.Spec.Strategy.Reach(failed.Order)
	if alone {
		return
	}
	if sv.record.Op == nil {
		tx.edit(sv).Op = &Op{Kind: OpGroup}
	}
	op := tx.editOp(sv)
	if op.Down == 0 {
		op.Cursor = sv.record.NextOrder
	}
	// This can only extend a group that is already stopping, because exits within it are not failures.
	op.Down = from
	tx.queueGroup(sv)
}

// queueGroup queues the unplaced children of a stopping group to start with it.
func (tx *txn) queueGroup(sv *supervisor) {
	for _, c := range sv.rowsAfter(sv.record.Op.Down - 1) {
		if c == nil {
			continue
		}
		// A group restart runs finished children again. If an apply is replacing such a child, a revert
		// must therefore start it too, so its Swap changes from Idle to Down.
		if c.replacesFinishedChild() && tx.has(feature.GroupRerunsIdle) {
			c = tx.editChild(sv, c)
			c.Swap = &Swap{Old: c.Swap.Old, Down: true, Heir: c.Swap.Heir}
		}
		if !c.needsQueuingWithGroup() {
			continue
		}
		if c.Wants {
			wait := c.NotBefore // the child now waits for its siblings, but keeps its backoff (S20)
			c = tx.queueStart(sv, tx.cancelStart(sv, c))
			c.NotBefore = wait
		} else {
			tx.queueRestart(sv, c) // a transient child that had exited (S2)
		}
	}
}

// needsQueuingWithGroup reports whether c has a free slot, is not due yet, and is not kept down by a
// request or an apply.
func (c *Child) needsQueuingWithGroup() bool {
	keptDown := c.Why != whyNone || c.stoppedByApply() || c.Halted
	return c.Phase == Unplaced && !c.Due && !keptDown
}

// stopNextInGroup stops the last running child of a group. Once none is left, the group may start.
func (tx *txn) stopNextInGroup(sv *supervisor) {
	for c := range sv.downTo(sv.record.Op.Down) {
		if c.Phase != Unplaced {
			tx.stopAtCursor(sv, c, whyGroup)
			return
		}
	}
	op := tx.editOp(sv)
	op.Down, op.Cursor = 0, 0
}
