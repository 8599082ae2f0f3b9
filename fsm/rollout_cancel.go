package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A cancellation halts a rollout as a failure does (rollout_failure.go), and also reverts the
// replacements that are not yet available (S55).

// cancelRollout cancels the running rollout of a supervisor. If c names a request, it cancels only that
// rolling restart, which may still be queued.
func (tx *txn) cancelRollout(c *CancelRollout) Result {
	sv := tx.supervisors.Get(c.Supervisor)
	if sv == nil {
		return refused(tx.supervisorNotFound(c.Supervisor))
	}
	p := rolloutCancelled(c.Supervisor, "")
	wasQueued := tx.cancelQueuedRestart(sv, c.Request, p)
	switch rec := sv.record; {
	case wasQueued: // the restart had not begun
	case !rec.rolling() || c.Request != "" && c.Request != rec.Rollout.Key:
		detail := fmt.Sprintf("supervisor %q has no rollout in progress", rec.Name)
		if rec.starting() {
			detail += "; it is starting, and `supnode sup stop` aborts that"
		}
		return refused(&sup.Problem{Code: sup.CodeConflict, Supervisor: rec.Name, Detail: detail})
	case c.Rollout != 0 && c.Rollout != rec.Rollout.ID:
		return refused(&sup.Problem{Code: sup.CodeConflict, Supervisor: rec.Name, Detail: fmt.Sprintf(
			"rollout %d of supervisor %q has ended, and a later one is in progress; nothing was cancelled", c.Rollout, rec.Name)})
	case tx.onHold:
		return refused(busy("cannot cancel a rollout while the cluster is held after a recovery; try again later", noBound))
	default:
		tx.cancelTree(sv, p)
		if c.StopJobs {
			tx.stopAwaitedJobs(tx.rolloutRoot(sv))
		}
		tx.cancelRepeatedApplies(tx.supervisors.Get(TopLevel(c.Supervisor)), p)
	}
	return done(c.Supervisor, "")
}

// cancelTree cancels the rollout that sv takes part in, at every level of the tree.
func (tx *txn) cancelTree(sv *supervisor, p *sup.Problem) {
	root := tx.rolloutRoot(sv)
	levels := []*supervisor{root}
	for i := 0; i < len(levels); i++ {
		nested := tx.markCancelled(levels[i])
		levels = append(levels, nested...)
	}
	tx.failRollout(root, p)
	for _, level := range levels {
		tx.revertAwaitedStarts(level, p)
	}
}

// rolloutRoot returns the supervisor at which the rollout of sv began.
func (s *State) rolloutRoot(sv *supervisor) *supervisor {
	if parent, _ := s.rolloutParent(sv); parent != nil {
		return s.rolloutRoot(parent)
	}
	return sv
}

// markCancelled marks one level of a rollout as cancelled, and prepares to revert the replacements that
// are not yet available, unless one is the last replica that serves or has a peer that is down. It returns the sub-supervisors in
// which the rollout continues.
func (tx *txn) markCancelled(sv *supervisor) (nested []*supervisor) {
	tx.editRollout(sv).Cancelled = true
	for c := range sv.children.All() {
		switch {
		case c.inStep(stepNested):
			nested = append(nested, tx.subtree(c))
		case c.isUnprovenReplacement() && tx.awaitedSibling(sv, c, tx.unresponsive) == nil && tx.downPeer(c, tx.unresponsive) == nil:
			tx.reopenReplacement(sv, tx.editChild(sv, c))
		}
	}
	return nested
}

// isUnprovenReplacement reports whether c has replaced a running child, and is ready but not yet
// available. A job is left to finish.
func (c *Child) isUnprovenReplacement() bool {
	if !c.inStep(stepActive) || c.Phase != Running {
		return false
	}
	return c.Step.Previous != nil && !c.Step.beganOutOfService() && !c.Spec.IsJob()
}

// revertAwaitedStarts reverts the children whose start a cancelled apply awaits.
func (tx *txn) revertAwaitedStarts(sv *supervisor, p *sup.Problem) {
	for _, c := range slices.Collect(sv.children.All()) {
		if c.Part != PartStarts || c.stopsWithoutRestart() {
			continue
		}
		switch {
		case c.Phase == Unplaced:
			tx.restoreChild(sv, c, c.Swap, p)
		case c.Phase == Stopping || !c.Spec.IsJob(): // a job is left to finish
			tx.stopSlot(sv, c, whyChange) // startReplacement restores it after its exit
		}
	}
}

// stopAwaitedJobs reverts the jobs that revertAwaitedStarts has left to finish, at every level below sv.
func (tx *txn) stopAwaitedJobs(sv *supervisor) {
	for _, c := range slices.Collect(sv.children.All()) {
		if c.inStep(stepNested) {
			tx.stopAwaitedJobs(tx.subtree(c))
		} else if c.Part == PartStarts && c.Phase == Placed {
			tx.stopSlot(sv, c, whyChange)
		}
	}
}

// revertDisconnected lets a cancelled rollout end without the node of a disconnected child: the
// pending stop becomes a restart with the previous spec. It returns the child's current record.
func (tx *txn) revertDisconnected(sv *supervisor, c *Child) *Child {
	stopsToRevert := c.Part == PartStarts && c.Why == whyChange && c.Swap != nil && !c.Swap.Idle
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
	c.Why = whyRestart
	return c
}

// cancelStalledRollout ends a rollout without the lost nodes that it waits for. The stops that are
// pending on those nodes become restarts.
func (tx *txn) cancelStalledRollout(sv *supervisor) {
	if !sv.record.Rollout.Halted {
		why := " because a newer manifest was applied while it waited for a node that is down"
		if _, down := tx.heldByPeer(sv); down != nil {
			why = fmt.Sprintf(" by a later request while it waited for %s", down.Key)
		}
		tx.editRollout(sv).Cancelled = true
		tx.failRollout(sv, rolloutCancelled(sv.record.Name, why))
	}
	for _, c := range slices.Collect(sv.children.All()) {
		if c.Part != PartStarts {
			continue
		}
		tx.finishPart(sv, c, nil)
		if c.Why == whyChange {
			tx.editChild(sv, sv.children.Get(c.Key.Child)).Why = whyRestart
		} else {
			tx.countProgress(sv) // it keeps its new spec
		}
	}
}
