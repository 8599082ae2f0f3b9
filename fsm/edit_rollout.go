package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// editRollout gives a supervisor a copy of its rollout that the caller may modify.
func (tx *txn) editRollout(sv *supervisor) *Rollout {
	rec := tx.edit(sv)
	rec.Rollout = new(*rec.Rollout)
	return rec.Rollout
}

// countProgress counts one finished child, at every level of the rollout.
func (tx *txn) countProgress(sv *supervisor) {
	for ; sv != nil && sv.record.rolling(); sv, _ = tx.rolloutParent(sv) {
		r := tx.editRollout(sv)
		r.Done = min(r.Done+1, r.Total)
	}
}

// uncountProgress takes back the count of a child that is reverted.
func (tx *txn) uncountProgress(sv *supervisor) {
	for ; sv != nil && sv.record.rolling(); sv, _ = tx.rolloutParent(sv) {
		r := tx.editRollout(sv)
		r.Done = max(r.Done-1, 0)
		if !tx.has(feature.PartialApplies) { // earlier versions correct only the child's own supervisor
			return
		}
	}
}

// storeSpec replaces the spec of a child without other effects.
func (tx *txn) storeSpec(sv *supervisor, c *Child, spec *sup.ChildSpec) *Child {
	c = tx.editChild(sv, c)
	if c.inStep(stepQueued) {
		sv.steps = nil // the index depends on the specs of queued children, and is rebuilt on demand
	}
	sv.replicas.remove(c)
	c.Spec, c.Stateful = sv.storedSpec(spec, tx.options), tx.isStateful(spec)
	sv.replicas.add(c)
	return c
}

// setTurn gives a child a turn, or ends its turn if t is nil. It returns the child's current record.
func (tx *txn) setTurn(sv *supervisor, c *Child, t *Turn) *Child {
	if c.Turn == t {
		return c
	}
	c = tx.editSlot(sv, c) // the leader may have moves waiting for this turn
	sv.replicas.remove(c)
	c.Turn = t
	sv.replicas.add(c)
	return c
}

// finishPart makes the apply stop waiting for the start of c. p is why c failed to start, or nil if no
// failure is to be counted. It does nothing unless c has PartStarts.
func (tx *txn) finishPart(sv *supervisor, c *Child, p *sup.Problem) {
	if c.Part != PartStarts {
		return
	}
	c = tx.editChild(sv, c)
	c.Part, c.Swap = partNone, nil
	op := tx.editOp(sv)
	op.Left--
	if p != nil {
		op.addFailure(p)
	}
}

// dropFromApply removes a terminated or finished child from the current apply.
func (tx *txn) dropFromApply(sv *supervisor, c *Child) {
	if !sv.record.applying() {
		return
	}
	tx.finishPart(sv, c, nil)
	next := sv.record.Op.Next
	if next == nil || c.Part == partGone || c.inStep(stepQueued) {
		return
	}
	// Take the child out of the manifest too, or its adoption would add the child again.
	rest := *next
	rest.Children = slices.DeleteFunc(slices.Clone(next.Children), func(spec sup.ChildSpec) bool { return spec.ID == c.Key.Child })
	tx.editOp(sv).Next = &rest
	sv.steps = nil // the index describes the old manifest
}

// editStep gives a child a copy of its step that the caller may modify.
func (tx *txn) editStep(sv *supervisor, c *Child) *Step {
	c = tx.editChild(sv, c)
	c.Step = new(*c.Step)
	return c.Step
}

// setStepState returns the child's new step, which the caller may still modify.
func (tx *txn) setStepState(sv *supervisor, c *Child, state StepState) *Step {
	step := tx.editStep(sv, c)
	step.State = state
	return step
}

// dropParked completes the removal of a parked child.
func (tx *txn) dropParked(sv *supervisor, c *Child) {
	c = tx.editChild(sv, c)
	c.Part = partGone
	tx.drop(sv, c, tx.removedByApply(c.Key))
}
