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
			tx.awaitStartInApply(sv, c)
			c.Swap = c.Step.Previous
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

func (tx *txn) cancelRollout(c *CancelRollout) Result {
	sv := tx.supervisors.Get(c.Supervisor)
	if sv == nil {
		return refused(tx.supervisorNotFound(c.Supervisor))
	}
	p := rolloutCancelled(c.Supervisor, "")
	queued := slices.IndexFunc(sv.record.Queue, func(q Queued) bool { return q.RollingRestart != nil && q.Key == c.Request })
	switch rec := sv.record; {
	case c.Request != "" && queued >= 0:
		tx.edit(sv).Queue = slices.Concat(rec.Queue[:queued], rec.Queue[queued+1:])
		tx.complete(c.Request, &Outcome{Supervisor: rec.Name, Problem: p})
	case !rec.rolling() || c.Request != "" && c.Request != rec.Rollout.Key:
		detail := fmt.Sprintf("supervisor %q has no rollout in progress", rec.Name)
		if rec.starting() {
			detail += "; it is starting, and `supnode sup stop` aborts that"
		}
		return refused(&sup.Problem{Code: sup.CodeConflict, Supervisor: rec.Name, Detail: detail})
	case tx.onHold:
		return refused(busy("cannot cancel a rollout while the cluster is held after a recovery; try again later", 0))
	default:
		tx.cancelTree(sv, p)
		tx.cancelRepeatedApplies(tx.supervisors.Get(topLevel(c.Supervisor)), p)
	}
	return done(c.Supervisor, "")
}

// cancelTree cancels the rollout that sv takes part in, at every level.
func (tx *txn) cancelTree(sv *supervisor, p *sup.Problem) {
	for parent := sv; parent != nil; parent, _ = tx.rolloutParent(sv) {
		sv = parent
	}
	levels := []*supervisor{sv}
	for i := 0; i < len(levels); i++ {
		sv := levels[i]
		tx.editRollout(sv).Cancelled = true
		for c := range sv.children.All() {
			switch {
			case c.inStep(StepNested):
				levels = append(levels, tx.subtree(c))
			case c.isUnprovenReplacement() && tx.awaitedSibling(sv, c, tx.unresponsive) == nil:
				c = tx.editChild(sv, c)
				tx.awaitStartInApply(sv, c)
				c.Swap = c.Step.Previous
			}
		}
	}
	tx.failRollout(sv, p)
	for _, sv := range levels {
		for _, c := range slices.Collect(sv.children.All()) {
			switch {
			case c.Part != PartStarts, c.Why == WhyTerminate, c.Why == WhyHalt:
			case c.Phase == Unplaced:
				tx.restoreChild(sv, c, c.Swap, p)
			case c.Phase == Stopping || !c.Spec.IsJob():
				tx.stopSlot(sv, c, WhyChange)
			}
		}
	}
}

// isUnprovenReplacement reports whether c has replaced a running child, and is ready but not yet
// available. A job is left to finish.
func (c *Child) isUnprovenReplacement() bool {
	if !c.inStep(StepActive) || c.Phase != Running {
		return false
	}
	return c.Step.Previous != nil && !c.Step.Urgent && !c.Spec.IsJob()
}

// revertDisconnected lets a cancelled rollout end without the node of a disconnected child: the
// pending stop becomes a restart with the previous spec. It returns the child's current record.
func (tx *txn) revertDisconnected(sv *supervisor, c *Child) *Child {
	stopsToRevert := c.Part == PartStarts && c.Why == WhyChange && c.Swap != nil && !c.Swap.Idle
	if !c.Disconnected() || !stopsToRevert || !sv.record.isCancellingRollout() {
		return c
	}
	// The spec decides when the slot is freed, so it must remain valid for the running command (K2).
	old := c.Swap.Old
	holdsSlotAlike := (c.Keep || old.SurvivesDisconnect()) && (old.ReplaceAfter == nil) == (c.Spec.ReplaceAfter == nil)
	if old.ID != c.Key.Child || !holdsSlotAlike {
		return c
	}
	if old.Supervisor != nil && tx.has(feature.SubtreeReverts) { // a supervisor cannot hold the slot of a command
		return c
	}
	c = tx.setSpec(sv, c, old)
	tx.finishPart(sv, c, nil)
	c.Why = WhyRestart
	return c
}
