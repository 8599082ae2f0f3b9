package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Before feature.Rollouts, a rolling update has no steps or turns and follows a cursor instead. Logs and
// states of version 2 need this file.

// pairLegacyHeirs assigns the added children of an apply that has just begun to the removed ones.
func (tx *txn) pairLegacyHeirs(sv *supervisor) {
	if tx.has(feature.Rollouts) || !sv.record.Op.Singly {
		return
	}
	heirs := addedChildren(sv.record.Op.Changes)
	for c := range sv.children.All() {
		if c.Part == partGone && c.Why != WhyTerminate && len(heirs) > 0 {
			c.Swap.Heir, heirs = heirs[0], heirs[1:]
		}
	}
}

// advanceLegacyUpdate begins replacements up to the parallelism limit, and reports whether all are
// complete. The cursor is the Order of the last child whose replacement began in start order.
func (tx *txn) advanceLegacyUpdate(sv *supervisor) bool {
	if sv.record.Op.Cursor == 0 { // children that are not running go first
		for _, c := range slices.Collect(sv.children.All()) {
			c = sv.children.Get(c.Key.Child) // an earlier replacement may have ended the apply
			if c.stoppedByApply() && c.Phase != Running && c.Why != WhyTerminate {
				tx.beginReplacement(sv, c)
			}
		}
	}
	for sv.record.Op.Next != nil && sv.record.Op.Left < sv.maxConcurrent() {
		c := sv.nextToReplace()
		if c == nil {
			return sv.record.Op.Left == 0 && !sv.anyTerminating()
		}
		tx.editOp(sv).Cursor = c.Order
		tx.beginReplacement(sv, c)
	}
	return sv.record.Op.Next == nil // a failure has ended the apply if Next is nil
}

// nextToReplace returns the next child to replace, in start order, or nil.
func (sv *supervisor) nextToReplace() *Child {
	for _, c := range sv.rowsAfter(sv.record.Op.Cursor) {
		if c != nil && c.stoppedByApply() && c.Why != WhyTerminate {
			return c
		}
	}
	return nil
}

// anyTerminating reports whether a child that is being terminated has yet to exit. The caller has begun
// all other replacements, so only such a child can still be stoppedByApply.
func (sv *supervisor) anyTerminating() bool {
	for c := range sv.children.All() {
		if c.stoppedByApply() {
			return true
		}
	}
	return false
}

// beginReplacement begins to replace a child. A running child is left alone if its replacement has no
// eligible node.
func (tx *txn) beginReplacement(sv *supervisor, c *Child) {
	next := sv.successor(c)
	if c.Phase == Running && next != nil {
		if p := tx.checkPlaceable(sv, c, next, tx.text("with its new spec")); p != nil {
			tx.endApplyEarly(sv, p)
			return
		}
	}
	tx.replaceInTurn(sv, c)
}

// pairByPosition is pairChildren before feature.SafeDeploys: the nth removed child gets the nth new one as its heir.
func (sv *supervisor) pairByPosition(parts map[sup.ChildID]Part) pairing {
	heirs := slices.DeleteFunc(addedChildren(sv.record.Op.Changes), func(id sup.ChildID) bool {
		return sv.children.Get(id) != nil || !canBeHeir(sv.nextSpec(id))
	})
	p := pairing{heirs: map[sup.ChildID]sup.ChildID{}}
	for c := range sv.children.All() {
		takesTurn := parts[c.Key.Child] == partGone && c.Schedule == nil && c.Phase != Unplaced
		if takesTurn && !c.Spec.PerNode && len(heirs) > 0 {
			p.heirs[c.Key.Child], heirs = heirs[0], heirs[1:]
		}
	}
	return p
}
