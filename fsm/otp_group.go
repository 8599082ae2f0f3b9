package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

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
	tx.countGroupRestart(sv, failed)
}

// countGroupRestart notices a group whose first children keep crashing before the last have started. Its operation
// would never end, and neither would the requests behind it (S11a).
func (tx *txn) countGroupRestart(sv *supervisor, failed *Child) {
	if !tx.has(feature.LoopingGroups) || sv.record.isLooping() {
		return
	}
	tx.editOp(sv).GroupRestarts++
	rec := sv.record
	if !rec.isLooping() {
		return
	}
	for _, c := range slices.Collect(sv.children.All()) {
		if c.Started() {
			tx.answerStartWaiters(sv, c, explained(groupLoops(sup.CodeInitFailed, rec.Name), "; they keep restarting"))
		}
	}
	if !rec.rolling() {
		return
	}
	p := groupLoops(sup.CodeInitFailed, rec.Name)
	p.Child, p.Detail = failed.Key.Child, fmt.Sprintf("child %s keeps failing: %s", failed.Key, p.Detail)
	if rec.restarting() {
		tx.failRollout(sv, p)
	} else if rec.Op.Next == nil {
		tx.editOp(sv).addFailure(p)
		if rec.Op.Scaled == nil {
			tx.recordFailedApply(rec.Name, p)
		}
		tx.answerApplyEarly(sv, failed, p, "; the group keeps restarting until you apply a correction or roll back")
	}
}

func groupLoops(code sup.Code, n sup.Name) *sup.Problem {
	return &sup.Problem{Code: code, Supervisor: n, Detail: fmt.Sprintf(
		"the children of %s have restarted together %d times without finishing their start", n, maxGroupRestarts)}
}

// endWaitsForLoop fails the requests that are queued behind a looping group, except for applies, which take over.
// It also fails the start of the group if a deploy has brought it. Any other start continues, because the group
// has worked before, and may only be waiting for something outside.
func (tx *txn) endWaitsForLoop(sv *supervisor) {
	n, isOther := sv.record.Name, func(q Queued) bool { return !q.isApply() }
	if sv.record.starting() && tx.isDeployed(sv) {
		tx.undoStart(sv, groupLoops(sup.CodeInitFailed, n))
	} else if slices.ContainsFunc(sv.record.Queue, isOther) {
		for _, q := range tx.takeQueuedIf(sv, isOther) {
			tx.failRequest(sv, q, explained(groupLoops(sup.CodeConflict, n), "; apply a correction or roll back"))
		}
	}
}

// endRestartsBehindBlockedApply fails the rolling restarts that are queued behind an apply which has failed because a
// child has no node. Only another apply may ever end that one.
func (tx *txn) endRestartsBehindBlockedApply(sv *supervisor) {
	isRestart := func(q Queued) bool { return q.RollingRestart != nil }
	if !tx.has(feature.LoopingGroups) || !sv.record.applying() || !slices.ContainsFunc(sv.record.Queue, isRestart) {
		return
	}
	if blocked := tx.blockingChild(sv); blocked != nil && tx.lacksNode(blocked) {
		p := &sup.Problem{Code: sup.CodeConflict, Supervisor: sv.record.Name, Child: blocked.Key.Child, Detail: fmt.Sprintf(
			"cannot restart %s while its last apply waits for a node for %s; apply a correction or roll back", sv.record.Name, blocked.Key)}
		for _, q := range tx.takeQueuedIf(sv, isRestart) {
			tx.failRequest(sv, q, p)
		}
	}
}

// isDeployed reports whether the starting supervisor sv is part of a new app, or of a child that an apply starts.
func (s *State) isDeployed(sv *supervisor) bool {
	for _, c := s.parent(sv.record.Name); c != nil; _, c = s.parent(c.Key.Supervisor) {
		if c.Part == PartStarts {
			return true
		}
	}
	top := TopLevel(sv.record.Name)
	return s.Supervisor(top).starting() && s.trees.Get(top).Stopped == nil
}

// answerApplyEarly fails the rollout and the requests of an apply to a group because of the child c. The operation
// continues, but another apply can take over.
func (tx *txn) answerApplyEarly(sv *supervisor, c *Child, cause *sup.Problem, consequence string) {
	tx.finishRollout(sv, cause)
	op := tx.editOp(sv)
	waiters := op.Waiters
	op.Waiters = nil
	told := explained(cause, consequence)
	for _, key := range waiters {
		tx.complete(key, &Outcome{Supervisor: sv.record.Name, Child: c.Key.Child, Problem: told})
	}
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
