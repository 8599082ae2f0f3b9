package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A rollout halts at its first failure (S54): no further turn begins, at any level of the tree. The
// operation ends once the turns in progress have ended. The target version is the spec that the rollout
// gives a child.

// failRolloutOnExit handles an unexpected exit: it ends the child's turn, and fails the
// rollout if the child was on the target version (S54). p is set if the child failed to start. It
// reports whether the child was reverted, which replaces its exit action.
func (tx *txn) failRolloutOnExit(sv *supervisor, c *Child, action exitAction, p *sup.Problem) (reverted bool) {
	takesPart := c.Step != nil || c.Turn != nil
	if action == exitAbortStart || !takesPart {
		return false
	}
	if !tx.exitFailsRollout(c, action) {
		tx.endTurn(sv, c)
		return false
	}
	if p == nil {
		p = crashProblem(c)
	}
	if c.Step.Previous == nil { // there is no spec to return to
		tx.failRollout(sv, p)
		tx.endTurn(sv, c)
		return false
	}
	if c.inStep(stepDone) {
		tx.uncountProgress(sv)
	}
	tx.reopenReplacement(sv, c)
	tx.revertChild(sv, c, p)
	return true
}

// exitFailsRollout reports whether c has failed during its turn, or afterwards while it was monitored.
func (s *State) exitFailsRollout(c *Child, action exitAction) bool {
	countsAsCrash := action == exitCrash // also true of a permanent child that exits with status 0
	if c.inStep(stepActive) {
		return c.crashedLast() || countsAsCrash
	}
	crashed := c.crashedLast() || countsAsCrash && s.monitorTime(c) > 0
	return crashed && s.isMonitored(c)
}

// crashProblem describes a replacement that exited after it had started.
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
	// An apply to a group stops all changed children before it starts any. Those that are down by now
	// start again with their old specs.
	for c := range sv.children.All() {
		awaitsReplacement := c.Part == partReplaced && c.isDown() && c.Swap != nil
		if awaitsReplacement && !c.staysDownIfRestored(c.Swap) {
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
	trials := map[sup.ChildID]bool{}
	for _, c := range slices.Collect(sv.children.All()) {
		if c.inStep(stepNested) {
			tx.failRollout(tx.subtree(c), p)
		} else if c.Step != nil {
			needsTrial, previous := tx.needsTrial(sv, c, trials), c.Step.Previous
			tx.discardStep(sv, c, p)
			if needsTrial {
				tx.continueTrial(sv, sv.children.Get(c.Key.Child), previous)
			}
		}
	}
	if parent, _ := tx.rolloutParent(sv); parent != nil {
		tx.failRollout(parent, p)
	}
}

// discardStep takes a child out of a halted rollout. A child that stays on the failed version is put on
// probation, so that its crashes do not stop the supervisor (S54).
func (tx *txn) discardStep(sv *supervisor, c *Child, p *sup.Problem) {
	step := c.Step
	c = tx.editChild(sv, c)
	c.Step = nil
	inTurn := step.State == stepActive
	keepsNewSpec := inTurn && c.Part == partNone && c.Phase != Unplaced // the replacement has started
	if keepsNewSpec && sv.record.applying() && tx.has(feature.PartialApplies) {
		tx.countProgress(sv)
	}
	switch {
	case step.Previous != nil && c.hasDeferredStart():
		tx.restoreChild(sv, c, step.Previous, p) // it must not start the failed version later
	case inTurn && c.Why != whyChange: // the old version is no longer being stopped
		c.Probation = true
	case inTurn && c.Disconnected(): // it still has its old spec, so do not await its node
		tx.finishPart(sv, c, nil)
		c.Why = whyRestart
	case step.State == stepDone && (c.Spec.ReplicaOf != "" || tx.monitorTime(c) > 0):
		c.Probation = true
	}
}

// hasDeferredStart reports whether the start of a replacement waits for its siblings or dependencies, or
// is that of a replica without a node.
func (c *Child) hasDeferredStart() bool {
	return c.Due && c.Part == PartStarts || c.PendingReason != "" && c.Spec.ReplicaOf != ""
}
