package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// failRolloutOnExit handles an unexpected exit: it ends the child's turn, and fails the
// rollout if the child was on the target version (S54). p is set if the child failed to start. It
// reports whether the child was reverted, which replaces its exit action.
func (tx *txn) failRolloutOnExit(sv *supervisor, c *Child, action exitAction, p *sup.Problem) bool {
	if action == exitAbortStart || c.Step == nil && c.Turn == nil {
		return false
	}
	crashed := c.crashedLast()
	if action == exitCrash && tx.monitorTime(c) > 0 { // a permanent child that exits with status 0
		crashed = true
	}
	failedInTurn := c.inStep(StepActive) && (crashed || action == exitCrash)
	if failedInTurn || crashed && tx.isMonitored(c) {
		if p == nil {
			p = crashProblem(c)
		}
		if c.Step.Previous != nil {
			if c.inStep(StepDone) {
				tx.uncountProgress(sv)
			}
			tx.reopenReplacement(sv, c)
			tx.revertChild(sv, c, p)
			return true
		}
		tx.failRollout(sv, p)
	}
	tx.endTurn(sv, c)
	return false
}

func crashProblem(c *Child) *sup.Problem {
	why := cmp.Or(c.LastExit.Detail, string(c.LastExit.Reason))
	if c.LastExit.Output != "" {
		why += ": " + c.LastExit.Output
	}
	return &sup.Problem{
		Code: sup.CodeInitFailed, Supervisor: c.Key.Supervisor, Child: c.Key.Child, Node: c.LastNode, Reason: why,
		Detail: fmt.Sprintf("child %s started and then exited: %s", c.Key, why),
	}
}

// failRollout halts a running rollout. Turns that have begun run to their end.
func (tx *txn) failRollout(sv *supervisor, p *sup.Problem) {
	if !sv.record.rolling() || sv.record.Rollout.Halted {
		return
	}
	if sv.record.restarting() {
		tx.editOp(sv).Problem = p
		tx.haltRollout(sv, p)
		return
	}
	for c := range sv.children.All() { // a group may be down, waiting for the rest to stop
		awaitsReplacement := c.Part == PartReplaced && c.isDown() && c.Swap != nil
		if awaitsReplacement && (!c.Swap.Idle || len(c.Waiters) > 0) {
			tx.queueRestart(sv, c)
		}
	}
	tx.endApplyEarly(sv, p)
}

// haltRollout discards the remaining steps, here and at the other levels of the tree.
func (tx *txn) haltRollout(sv *supervisor, p *sup.Problem) {
	if !sv.record.rolling() || sv.record.Rollout.Halted {
		return
	}
	r := tx.editRollout(sv)
	r.Halted, r.Stepping = true, false
	for _, c := range slices.Collect(sv.children.All()) {
		step := c.Step
		if step == nil {
			continue
		}
		if step.State == StepNested {
			tx.failRollout(tx.subtree(c), p)
			continue
		}
		c = tx.editChild(sv, c)
		c.Step = nil
		keepsNewSpec := step.State == StepActive && c.Part == 0 && c.Phase != Unplaced // it has started with it
		if keepsNewSpec && sv.record.applying() && tx.has(feature.PartialApplies) {
			tx.countProgress(sv)
		}
		switch {
		case step.Previous != nil && c.hasDeferredStart():
			tx.restoreChild(sv, c, step.Previous, p) // it must not start the failed version later
		case step.State == StepActive && c.Why != WhyChange, step.State == StepDone && (c.Spec.ReplicaOf != "" || tx.monitorTime(c) > 0):
			c.Probation = true
		case step.State == StepActive && c.Disconnected(): // it still has its old spec, so do not await its node
			tx.finishPart(sv, c, nil)
			c.Why = WhyRestart
		}
	}
	if parent, _ := tx.rolloutParent(sv); parent != nil {
		tx.failRollout(parent, p)
	}
}

// hasDeferredStart reports whether the start of a replacement waits for its siblings or dependencies, or
// is that of a replica without a node.
func (c *Child) hasDeferredStart() bool {
	return c.Due && c.Part == PartStarts || c.PendingReason != "" && c.Spec.ReplicaOf != ""
}

// reopenReplacement makes the apply wait again for the editable child c, whose replacement has already
// started, so that it can be reverted.
func (tx *txn) reopenReplacement(sv *supervisor, c *Child) {
	tx.awaitStartInApply(sv, c)
	c.Swap = c.Step.Previous
}
