package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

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
		if !tx.has(feature.PartialApplies) {
			return
		}
	}
}

// storeSpec replaces the spec of a child without other effects.
func (tx *txn) storeSpec(sv *supervisor, c *Child, spec *sup.ChildSpec) *Child {
	c = tx.editChild(sv, c)
	if c.inStep(StepQueued) {
		sv.steps = nil
	}
	sv.replicas.remove(c)
	c.Spec, c.Stateful = sv.storedSpec(spec, tx.options), tx.isStateful(spec)
	sv.replicas.add(c)
	return c
}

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

// finishPart ends a child's part in an apply. p is why it failed to start; nil means that it runs
// or was terminated.
func (tx *txn) finishPart(sv *supervisor, c *Child, p *sup.Problem) {
	if c.Part != PartStarts {
		return
	}
	c = tx.editChild(sv, c)
	c.Part, c.Swap = 0, nil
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
	if next == nil || c.Part == PartGone || c.inStep(StepQueued) {
		return
	}
	rest := *next
	rest.Children = slices.DeleteFunc(slices.Clone(next.Children), func(spec sup.ChildSpec) bool { return spec.ID == c.Key.Child })
	tx.editOp(sv).Next, sv.steps = &rest, nil
}
