package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/api/phrase"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// An attempt is one placement of a scheduled child's run. Before each attempt the run waits for a node,
// and may end there if the schedule is paused or a limit passes.

// admitAttempt reports whether the waiting run of c may start its command now, and ends the run if it
// never may (T9).
func (tx *txn) admitAttempt(sv *supervisor, c *Child) bool {
	if !tx.has(feature.RunRecords) {
		return true
	}
	limit, _ := c.WaitLimit()
	switch {
	case c.Schedule.Paused && !c.Schedule.Run.Manual:
		tx.endWait(sv, c, sup.RunCancelled, gapPaused)
		return false
	case tx.agreed == 0: // a limit cannot be checked without the time; the leader proposes the placement again
		return limit == 0
	}
	return !tx.expireWait(sv, c)
}

// countAttempt charges a placement to the run. Waiting for the node's report would be too late: a
// lost node may have run the command without reporting it.
func (tx *txn) countAttempt(c *Child) {
	run := tx.editSchedule(c).Schedule.Run
	if tx.has(feature.RunRecords) { // this replaces the record of a refunded attempt
		kept := run.attemptLog()[:min(len(run.attemptLog()), run.Attempts)]
		run.AttemptLog = new(slices.Concat(kept, []AttemptRecord{{Node: c.Node, Incarnation: c.Inc.Token()}}))
	}
	// Cluster time stands still during an outage, so the deadline is corrected with the agreed time.
	if run.Deadline != 0 && tx.agreed != 0 && tx.has(feature.RunRecords) {
		run.Began = cmp.Or(run.Began, tx.agreed)
		elapsed := max(tx.agreed-run.Began, 0) * int64(time.Millisecond)
		remaining := int64(c.Spec.Schedule.Timeout) - elapsed
		run.Deadline = min(run.Deadline, tx.clock+remaining)
	}
	run.Attempts++
	run.Node = c.Node
}

// retryElsewhere asks for another node after a node could not start the command at all (S18). The attempt
// is refunded, so that it does not count against the run's retries.
func (tx *txn) retryElsewhere(sv *supervisor, c *Child) *Child {
	c = tx.editSchedule(c)
	c.Schedule.Run.Attempts--
	return tx.requestPlacement(sv, c)
}

// recordAttemptExit notes how the attempt of a child that is about to be freed has ended.
func (tx *txn) recordAttemptExit(c *Child, reason sup.ExitReason, detail string) {
	if c.Schedule == nil || !tx.has(feature.RunRecords) {
		return
	}
	run := tx.editSchedule(c).Schedule.Run
	a := run.editLastAttempt()
	if a == nil {
		return
	}
	detail, a.BackgroundKilled = strings.CutSuffix(detail, phrase.BackgroundKilled)
	if r := tx.explanation(c); r != nil {
		a.BackgroundKilled = r.LeftProcesses
	} else if reason == sup.ExitNormal && detail == sup.HintDaemonized { // an entry from before format 5
		a.BackgroundKilled = true
	}
	a.EndedAt = tx.wallMilli()
	switch {
	case reason == sup.ExitNormal:
		return
	case run.Expired && reason != sup.ExitNodeDown:
		a.Cause = "timeout"
	default:
		a.Cause = tx.exitCause(c, reason, detail)
	}
	if detail != a.Cause && (reason == sup.ExitError || reason == sup.ExitNodeDown) {
		a.Detail = truncate(describeLoss(detail), maxAttemptDetail)
	}
}

// recordFailure copies the last exit of c to its run and returns RunFailed if that exit was an error.
// Otherwise it returns RunLost, which runOutcome corrects if the attempt has succeeded.
func (tx *txn) recordFailure(c *Child) sup.RunStatus {
	if c.LastExit.Reason != sup.ExitError {
		return sup.RunLost
	}
	detail := c.LastExit.Detail
	if tx.has(feature.RunRecords) {
		detail = strings.TrimSuffix(detail, phrase.BackgroundKilled)
	}
	c.Schedule.Run.Exit = sup.Exit{Detail: detail, Cause: c.LastExit.Cause}.Bare()
	c.Schedule.Run.ExitStatus = c.LastExit.ExitStatus
	return sup.RunFailed
}

// expireWait ends the waiting run of c if its WaitLimit has passed, and reports whether it did.
func (tx *txn) expireWait(sv *supervisor, c *Child) bool {
	limit, status := c.WaitLimit()
	if limit == 0 || tx.agreed < limit || !tx.has(feature.RunRecords) {
		return false
	}
	cause := causeTimeoutWaiting(c)
	if status == sup.RunMissed {
		cause = fmt.Sprint("could not start within ", c.Spec.Schedule.StartWithin())
	}
	tx.endWait(sv, c, status, cause)
	return true
}

func causeTimeoutWaiting(c *Child) string {
	if c.isActor() {
		return "the timeout expired before the behavior could start"
	}
	return "the timeout expired before the command could start"
}

// endWait ends a run that waits for a node or for its next attempt.
func (tx *txn) endWait(sv *supervisor, c *Child, status sup.RunStatus, cause string) {
	if c.PendingReason != "" {
		cause = truncate(cause+"; "+c.PendingReason, maxAttemptDetail)
	}
	c = tx.editSchedule(tx.cancelStart(sv, c))
	run := c.Schedule.Run
	run.Cause = cause
	if status == sup.RunCancelled && run.Attempts > 0 { // an earlier attempt decides the outcome
		run.Cause = "not retried because " + cause
		status = tx.recordFailure(c)
	}
	tx.finishRun(c, status)
	tx.beginQueuedRun(c)
}
