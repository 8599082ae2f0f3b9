package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A child that an apply replaces in its turn has PartStarts from its stop until its successor has
// started. If that fails, the previous spec is restored and the apply ends (S50). From cluster version
// 3 on, advanceRollout decides the order; compat_rolling_update.go does so in version 2.

// maxConcurrent returns how many children an apply may replace concurrently.
func (sv *supervisor) maxConcurrent() int { return sup.AtOnce(sv.children.Len() - sv.scheduled) }

// swap saves the state of a child that an apply replaces, so that it can be reverted.
func (s *State) swap(c *Child) *Swap {
	if !s.has(feature.RollingUpdates) {
		return nil
	}
	free, waits := c.Phase == Unplaced && c.Why == 0, c.Wants || c.Due
	w := &Swap{Old: s.asNamed(c), Idle: free && !waits, Down: free && waits, Halted: c.Halted}
	if w.Idle {
		w.Exit = c.LastExit
	}
	return w
}

// addedChildren returns the children that an apply adds. They are paired with removed children, so that
// renaming all children causes no outage.
func addedChildren(changes []sup.Change) (ids []sup.ChildID) {
	for _, ch := range changes {
		if ch.Action == sup.ChangeStart {
			ids = append(ids, ch.Child)
		}
	}
	return ids
}

// replaceInTurn stops a child, or starts its successor if it is already down.
func (tx *txn) replaceInTurn(sv *supervisor, c *Child) {
	tx.awaitStartInApply(sv, c)
	switch c = sv.children.Get(c.Key.Child); {
	case c.Phase == Unplaced && c.Why == 0:
		tx.startReplacement(sv, c)
	case c.Phase == Unplaced || c.Phase == Stopping: // a stop is in progress or deferred
		tx.editChild(sv, c).Why = WhyChange
	default:
		tx.stopSlot(sv, c, WhyChange)
	}
}

// successor returns the spec of a child's replacement, or nil.
func (sv *supervisor) successor(c *Child) *sup.ChildSpec {
	if sv.record.simple() {
		return sv.fromNextTemplate(c)
	}
	return sv.named(cmp.Or(c.Swap.Heir, c.Key.Child))
}

// fromNextTemplate returns the spec that the template being applied gives c.
func (sv *supervisor) fromNextTemplate(c *Child) *sup.ChildSpec {
	return new(sv.record.Op.Next.ChildTemplate.Make(c.Key.Child, sv.ownArgs(c)))
}

// named returns a child's spec in the manifest being applied, or nil.
func (sv *supervisor) named(id sup.ChildID) *sup.ChildSpec {
	next := sv.record.Op.Next
	if sv.namedBy != next {
		sv.namedBy, sv.names = next, make(map[sup.ChildID]int, len(next.Children))
		for i := range next.Children {
			sv.names[next.Children[i].ID] = i
		}
	}
	if i, ok := sv.names[id]; ok {
		return &next.Children[i]
	}
	return nil
}

// startReplacement replaces a stopped child. If the apply has ended meanwhile, the child restarts
// unchanged.
func (tx *txn) startReplacement(sv *supervisor, c *Child) {
	if r := sv.record.Rollout; r != nil && r.Cancelled && c.Part == PartStarts {
		tx.restoreChild(sv, c, c.Swap, sv.record.Op.Problem)
		return
	}
	if sv.record.Op.Next == nil {
		tx.finishPart(sv, c, nil)
		tx.queueRestart(sv, sv.children.Get(c.Key.Child))
		return
	}
	next, swap := sv.successor(c), c.Swap
	if next != nil && next.ID == c.Key.Child {
		tx.queueRestart(sv, tx.setSpec(sv, c, next))
		return
	}
	tx.finishPart(sv, c, nil)
	c = tx.editChild(sv, sv.children.Get(c.Key.Child))
	c.Part = PartGone
	tx.drop(sv, c, tx.removedByApply(c.Key))
	if next != nil && sv.children.Get(next.ID) == nil {
		heir := tx.addChild(sv, *next)
		tx.awaitStartInApply(sv, heir)
		tx.editChild(sv, heir).Swap = swap
		tx.inheritTurn(sv, heir, c)
	} else {
		tx.countProgress(sv)
	}
}

// setSpec replaces the spec of an unplaced child.
func (tx *txn) setSpec(sv *supervisor, c *Child, spec *sup.ChildSpec) *Child {
	c = tx.editChild(sv, c)
	if sv.record.simple() && tx.has(feature.RollingUpdates) {
		c.setOwnArgCount(len(sv.ownArgs(c)))
	}
	if c.IsSupervisor() {
		sv.subs--
	}
	tx.renameTree(sv, c, spec)
	tx.storeSpec(sv, c, spec)
	c.Crashes, c.Probation = 0, false
	tx.attachCheckpoint(sv, c)
	if c.LastExit != nil && tx.has(feature.RollingUpdates) {
		exit := *c.LastExit
		exit.BeforeChange = true
		c.LastExit = &exit
	}
	if c.IsSupervisor() {
		sv.subs++
	}
	return c
}

// revertChild ends an apply whose child failed to start, and restores the child's previous spec.
func (tx *txn) revertChild(sv *supervisor, c *Child, p *sup.Problem) {
	old := c.Swap
	tx.finishPart(sv, c, nil)
	c = tx.cancelStart(sv, sv.children.Get(c.Key.Child))
	rests, what := old.Idle && len(c.Waiters) == 0, tx.text("the child was reverted to its previous spec") // waiters mean that a restart was requested
	switch {
	case rests:
		what = tx.text("the child was reverted and remains stopped")
	case c.IsSupervisor() && tx.has(feature.Rollouts): // p names the descendant that failed
		what = fmt.Sprintf("sub-supervisor %q was reverted to its previous spec", c.Key.Supervisor.Sub(c.Key.Child))
	}
	tx.endApplyEarly(sv, explained(p, "; "+what))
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
	if old != nil && (old.Old.ID == c.Key.Child || sv.record.simple()) {
		c = tx.setSpec(sv, c, old.Old)
		if old.Idle && len(c.Waiters) == 0 {
			c.Halted, c.LastExit = old.Halted, old.Exit
		} else {
			tx.queueRestart(sv, c)
		}
		return
	}
	tx.drop(sv, c, p)
	if old != nil {
		restored := tx.addChild(sv, *old.Old)
		if tx.has(feature.Rollouts) {
			restored.waiveFirstStart() // a failed first start would remove it for good
		}
		tx.inheritTurn(sv, restored, c)
	}
}

// leaveOut prevents a replaced child from being restored.
func (tx *txn) leaveOut(sv *supervisor, id sup.ChildID) {
	if !sv.inRollingUpdate() {
		return
	}
	for c := range sv.children.All() {
		if c.Step != nil && c.Step.Previous != nil && c.Step.Previous.Old.ID == id {
			tx.setStepState(sv, c, c.Step.State).Previous = nil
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
		case c.stoppedByApply():
			c = tx.editChild(sv, c)
			c.Part, c.Swap = 0, nil
		case c.Part == PartStarts && c.Due && old != nil:
			tx.finishPart(sv, c, nil)
			c = tx.setSpec(sv, sv.children.Get(c.Key.Child), old.Old)
			if old.Idle && len(c.Waiters) == 0 {
				tx.cancelStart(sv, c).Halted = old.Halted
			}
		case c.Part == PartStarts && c.Due: // added by this apply
			tx.finishPart(sv, c, nil)
			tx.drop(sv, sv.children.Get(c.Key.Child), p)
		}
	}
}
