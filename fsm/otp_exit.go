package fsm

import (
	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// exitAction is what happens to a child when its incarnation ends. Apply performs it, and the
// leader uses it to predict which children will need a node (view_predict.go).
type exitAction uint8

const (
	exitWithSupervisor  exitAction = iota + 1 // removed, because its supervisor is stopping
	exitReplace                               // replaced or removed by an apply
	exitStayDown                              // kept but not restarted (S2)
	exitHalt                                  // kept until it is started manually (S47)
	exitAbortStart                            // its first start failed and is not retried (S12, S31)
	exitRemoveFromGroup                       // its group restarts without it (S3); no auto-shutdown
	exitRemove                                // removed permanently
	exitRestart                               // restarted alone, without charging the restart intensity
	exitCrash                                 // restarted with the siblings that the strategy selects
	exitEndAttempt                            // its scheduled run is retried or finished
)

// allowsAnotherNode reports whether a failed start with this action may first be tried on another node.
func (action exitAction) allowsAnotherNode() bool {
	return action == exitAbortStart || action == exitCrash || action == exitRemove || action == exitEndAttempt
}

// The values of the last argument of exitActionOf.
const (
	failedInit = true
	otherExit  = false
)

// exitActionOf returns the action for a placed child that exits with reason. initFailed is failedInit or
// otherExit.
func (sv *supervisor) exitActionOf(c *Child, reason sup.ExitReason, initFailed bool) exitAction {
	lost := reason == sup.ExitNodeDown
	switch {
	case c.Phase == Stopping:
		return sv.exitActionAfterStop(c)
	case sv.record.stopping():
		return exitWithSupervisor
	case c.stoppedByApply():
		return exitReplace
	case c.Schedule != nil:
		return exitEndAttempt
	case initFailed && (!c.Started() || c.Part == PartStarts):
		return exitAbortStart
	case lost && !c.Started():
		return exitRestart
	case sv.inStoppingGroup(c):
		return exitActionInGroup(c)
	}
	verdict := c.Spec.Restart.OnExit(reason)
	if lost {
		verdict = c.Spec.Restart.OnNodeLoss()
	}
	switch {
	case verdict == sup.RunAgain:
		return exitCrash
	case verdict == sup.StayDown && sv.record.Spec.Strategy.Keeps():
		return exitStayDown
	}
	return exitRemove
}

// exitActionAfterStop returns the action for a child that was asked to stop.
func (sv *supervisor) exitActionAfterStop(c *Child) exitAction {
	switch {
	case sv.record.stopping():
		return exitWithSupervisor
	case c.Why == WhyTerminate:
		return exitRemove
	case c.stoppedByApply() || c.Why == whyChange:
		return exitReplace
	case c.Why == WhyHalt:
		return exitHalt
	case c.Schedule != nil:
		return exitEndAttempt
	case c.Why == whyGroup || c.Why == WhyMove && sv.inStoppingGroup(c): // its group failed while it was moving off a leaving node
		return exitActionInGroup(c)
	case c.Why == WhyMove && c.Started() && c.Spec.Restart.OnNodeLoss() == sup.Remove:
		return exitRemove
	case c.Why == whyRestart || c.Why == WhyMove:
		return exitRestart
	}
	panic("fsm: slot guard: a slot was stopped for no reason")
}

// exitActionInGroup returns the action for a child whose group is stopping. A child that has never
// run starts with the group.
func exitActionInGroup(c *Child) exitAction {
	if c.Started() && c.Spec.Restart.OnGroupRestart() == sup.Remove {
		return exitRemoveFromGroup
	}
	return exitRestart
}

// runExitAction performs the exit action of a child whose slot is now free. avoid lists nodes to skip
// after a failure while another is eligible. p is the failure of the child's start, for the requests that
// wait for it to run, or nil after an ordinary exit.
func (tx *txn) runExitAction(sv *supervisor, c *Child, action exitAction, avoid []sup.NodeName, p *sup.Problem) {
	if p == nil && (action == exitRemoveFromGroup || action == exitRemove) {
		p = tx.endedProblem(c)
	}
	switch action {
	case exitWithSupervisor:
		tx.drop(sv, c, nil)
	case exitReplace:
		if c.stoppedByApply() {
			tx.handleApplyExit(sv, c)
		} else {
			tx.startReplacement(sv, c)
		}
	case exitStayDown:
		tx.significantEnds(sv, c)
	case exitEndAttempt:
		tx.endAttempt(sv, c)
	case exitHalt:
		tx.halt(sv, c)
	case exitAbortStart:
		tx.abandonStart(sv, c, p)
	case exitRemoveFromGroup:
		tx.remove(sv, c, p)
	case exitRemove:
		tx.finishChild(sv, c, p)
	case exitRestart:
		tx.queueRestart(sv, c)
	case exitCrash:
		tx.handleCrash(sv, c, avoid)
		c = sv.children.Get(c.Key.Child)
		if p != nil && c != nil && tx.has(feature.RestartFeedback) {
			if !c.isDown() || !c.outOfRetries() {
				p = explained(p, tx.text("; it will be retried like a crashed child"))
			}
			tx.answerStartWaiters(sv, c, p)
		}
	}
}

// significantEnds stops the supervisor if a child's exit triggers auto_shutdown (S38). Stopping
// with a group does not.
func (tx *txn) significantEnds(sv *supervisor, c *Child) {
	countsAsSignificant := c.Spec.Significant && !sv.awaitsApply(c)
	if !countsAsSignificant || sv.record.stopping() || !sv.record.Spec.AutoShutdown.Stops(sv.hasUnfinishedSignificant()) {
		return
	}
	if t := tx.trees.Get(sv.record.Name); t != nil && tx.has(feature.SavedState) {
		t.Completed = true
	}
	tx.stop(sv, sup.ReasonShutdown, nil)
}

// hasUnfinishedSignificant reports whether any significant child is unfinished, which includes pending and
// manually stopped ones. The search resumes at the previous match to avoid quadratic cost.
func (sv *supervisor) hasUnfinishedSignificant() bool {
	if sv.record.Spec.AutoShutdown != sup.AllSignificant {
		return false
	}
	rows := ordered.Rows(&sv.children)
	at := len(rows) - len(sv.rowsAfter(sv.unended))
	for i := range rows {
		c := rows[(at-1-i+len(rows))%len(rows)] // backwards from the previous match, wrapping around
		if c != nil && c.Spec.Significant && !sv.hasEnded(c) {
			sv.unended = c.Order
			return true
		}
	}
	return false
}

// hasEnded reports whether c has exited for good: it was not stopped manually, and no apply will replace it.
func (sv *supervisor) hasEnded(c *Child) bool {
	return c.staysDown() && !sv.awaitsApply(c) && !c.Halted
}
