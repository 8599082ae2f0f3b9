package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// If a replacement fails to start, the apply ends and the child gets back the spec in its Swap (S50).
// Children that were replaced successfully keep their new specs.

// saveForRevert saves the state of a child that an apply replaces, so that it can be reverted.
func (s *State) saveForRevert(c *Child) *Swap {
	if !s.has(feature.RollingUpdates) {
		return nil
	}
	saved := &Swap{Old: s.specWithNames(c), Halted: c.Halted}
	if s.has(feature.RestoredOrder) {
		saved.Order = c.Order
	}
	switch {
	case c.isDown():
		saved.Idle, saved.Exit = true, c.LastExit
	case c.Phase == Unplaced && c.Why == whyNone: // it waits to start
		saved.Down = true
	}
	if s.staysStopped(c) {
		saved.Stays, saved.Idle, saved.Halted = true, true, true
	}
	return saved
}

// staysStopped reports whether c was stopped manually, so that an apply changes its spec without starting it (S47).
// It may be a former primary, which must not run again.
func (s *State) staysStopped(c *Child) bool {
	return (c.Halted || c.Why == WhyHalt) && !c.OnDemand && c.Schedule == nil && s.has(feature.SafeDeploys)
}

// reopenReplacement makes the apply wait again for the editable child c, whose replacement has already
// started, so that it can be reverted.
func (tx *txn) reopenReplacement(sv *supervisor, c *Child) {
	tx.awaitStartInApply(sv, c)
	c.Swap = c.Step.Previous
}

// revertChild ends an apply whose child failed to start, and restores the child's previous spec.
func (tx *txn) revertChild(sv *supervisor, c *Child, p *sup.Problem) {
	old := c.Swap
	tx.finishPart(sv, c, nil)
	c = tx.cancelStart(sv, sv.children.Get(c.Key.Child))
	var consequence string
	switch {
	case c.staysDownIfRestored(old):
		consequence = tx.text("the child was reverted and remains stopped")
	case c.IsSupervisor() && tx.has(feature.Rollouts): // p names the descendant that failed
		consequence = fmt.Sprintf("sub-supervisor %q was reverted to its previous spec", c.Key.Supervisor.Sub(c.Key.Child))
	default:
		consequence = tx.text("the child was reverted to its previous spec")
	}
	if sv.record.hasTrials() { // its own trial ends with its version
		c = tx.editChild(sv, c)
		c.Step = nil
	}
	tx.endApplyEarly(sv, explained(p, "; "+consequence))
	tx.restoreChild(sv, c, old, p)
}

// restoreChild puts old back in the place of the unplaced child c, or removes c if old is nil. The
// turn lasts until the restored child is available.
func (tx *txn) restoreChild(sv *supervisor, c *Child, old *Swap, p *sup.Problem) {
	tx.finishPart(sv, c, nil)
	c = tx.cancelStart(sv, sv.children.Get(c.Key.Child))
	if c.Schedule != nil { // its removal was cancelled
		tx.makeIdle(sv, c)
		return
	}
	if old != nil && (old.Old.ID == c.Key.Child || sv.record.hasTemplate()) {
		c = tx.setSpec(sv, c, tx.withoutRelocated(sv, old.Old))
		if c.staysDownIfRestored(old) {
			if c.crashedLast() && tx.has(feature.SafeDeploys) {
				c.RevertedExit = c.LastExit
			}
			c.Halted, c.LastExit = old.Halted, old.Exit
		} else {
			tx.queueRestart(sv, c)
		}
		return
	}
	tx.drop(sv, c, p) // c is a new child, or has replaced old under another ID
	if old != nil {
		restored := tx.newChild(sv, new(*old.Old))
		sv.restoreOrder(restored, old.Order)
		if !old.Stays { // a sub-supervisor would start at once
			restored = tx.queueStart(sv, restored)
		}
		if tx.has(feature.Rollouts) {
			restored.waiveFirstStart() // a failed first start would remove it for good
		}
		tx.inheritTurn(sv, restored, c)
		if old.Stays {
			tx.halt(sv, restored)
		}
	}
}

// staysDownIfRestored reports whether c was down before the apply, and no request has restarted it since.
func (c *Child) staysDownIfRestored(old *Swap) bool { return old.Idle && len(c.Waiters) == 0 }

// preventRestore keeps a failed apply from restoring the child id, which has been terminated.
func (tx *txn) preventRestore(sv *supervisor, id sup.ChildID) {
	if !sv.inRollingUpdate() {
		return
	}
	for c := range sv.children.All() {
		if c.Step != nil && c.Step.Previous != nil && c.Step.Previous.Old.ID == id {
			tx.editStep(sv, c).Previous = nil
			c = sv.children.Get(c.Key.Child)
		}
		if c.Part == PartStarts && c.Swap != nil && c.Swap.Old.ID == id {
			tx.editChild(sv, c).Swap = nil
			return
		}
	}
}

// endApplyEarly aborts an apply at its first failure and leaves untouched children unchanged. In a
// group, changed children that have not started yet revert to their old specs, and new ones are
// dropped.
func (tx *txn) endApplyEarly(sv *supervisor, p *sup.Problem) {
	op := tx.editOp(sv)
	op.Next, op.Cursor, op.Early = nil, 0, true
	op.addFailure(p)
	tx.haltRollout(sv, p)
	for _, c := range slices.Collect(sv.children.All()) {
		switch old := c.Swap; {
		case c.stoppedByApply(): // the child is no longer removed or replaced
			c = tx.editChild(sv, c)
			c.Part, c.Swap = partNone, nil
		case c.Part == PartStarts && c.Due && old != nil:
			tx.finishPart(sv, c, nil)
			c = tx.setSpec(sv, sv.children.Get(c.Key.Child), tx.withoutRelocated(sv, old.Old))
			if c.staysDownIfRestored(old) {
				tx.cancelStart(sv, c).Halted = old.Halted
			}
		case c.Part == PartStarts && c.Due: // added by this apply
			tx.finishPart(sv, c, nil)
			tx.drop(sv, sv.children.Get(c.Key.Child), p)
		}
	}
}
