package fsm

import (
	"cmp"
	"time"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// retryBackoff delays the retries of a child that has no backoff.
var retryBackoff = sup.Backoff{
	Initial: sup.Duration(10 * time.Second), Max: sup.Duration(10 * time.Minute), Factor: 2, Jitter: 0.2,
}

// endAttempt is the exit action of a scheduled child: it retries or finishes the run.
func (tx *txn) endAttempt(sv *supervisor, c *Child) {
	c = tx.editSchedule(c)
	run := c.Schedule.Run
	switch {
	case run == nil: // a restore of the cluster has ended the run
		return
	case run.Expired:
		tx.finishRun(c, c.runOutcome(sup.RunTimedOut))
	case c.LastExit.Reason != sup.ExitNormal && run.Attempts <= c.Spec.Schedule.Retries:
		tx.retryRun(sv, c)
		return
	default:
		failure := tx.recordFailure(c)
		tx.finishRun(c, c.runOutcome(failure))
	}
	tx.beginQueuedRun(c)
}

// retryRun requests the next attempt of a run, after its backoff and preferably on another node.
func (tx *txn) retryRun(sv *supervisor, c *Child) {
	run := c.Schedule.Run
	tx.requestPlacement(sv, c)
	backoff := cmp.Or(c.Spec.Backoff, &retryBackoff)
	c.NotBefore = tx.clock + int64(backoff.Wait(uint64(run.Attempts), tx.jitterSeed(c)))
	c.Avoid = []sup.NodeName{run.Node}
	if c.Schedule.Paused && !run.Manual && tx.has(feature.RunRecords) {
		tx.endWait(sv, c, sup.RunCancelled, gapPaused)
	}
}

// expireRun ends a run that has waited too long to start, or stops one that has exceeded its timeout.
func (tx *txn) expireRun(req *ExpireRun) Result {
	sv, c := tx.supervisors.Get(req.Key.Supervisor), tx.Child(req.Key)
	if c == nil || c.Schedule == nil {
		return stale()
	}
	waitedTooLong := tx.expireWait(sv, c)
	if waitedTooLong {
		return Result{Status: OK}
	}
	if at := c.RunDeadline(); at == 0 || at > tx.clock {
		return stale()
	}
	c = tx.editSchedule(c)
	c.Schedule.Run.Deadline, c.Schedule.Run.Expired = 0, true
	switch {
	case c.Wants && tx.has(feature.RunRecords):
		tx.endWait(sv, c, sup.RunTimedOut, causeTimeoutWaiting(c))
	case c.Phase == Unplaced:
		tx.endAttempt(sv, tx.cancelStart(sv, c))
	case c.Phase == Stopping: // its exit ends the run
	case sv.record.stopping():
		tx.stopSlot(sv, c, whyShutdown)
	default:
		tx.stopSlot(sv, c, whyRestart) // a scheduled child does not restart; its exit leads to endAttempt
	}
	return Result{Status: OK}
}
