package fsm

import (
	"cmp"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// retryBackoff delays the retries of a child that has no backoff.
var retryBackoff = sup.Backoff{Initial: 10e9, Max: 600e9, Factor: 2, Jitter: 0.2}

// endAttempt is the exit action of a scheduled child: it retries or finishes the run.
func (tx *txn) endAttempt(sv *supervisor, c *Child) {
	c = tx.editSchedule(c)
	run := c.Schedule.Run
	switch {
	case run == nil: // a restore has ended it
		return
	case run.Expired:
		tx.finishRun(c, c.runOutcome(sup.RunTimedOut))
	case c.LastExit.Reason != sup.ExitNormal && run.Attempts <= c.Spec.Schedule.Retries:
		tx.requestPlacement(sv, c)
		wait := cmp.Or(c.Spec.Backoff, &retryBackoff).Wait(uint64(run.Attempts), tx.jitterSeed(c))
		c.NotBefore, c.Avoid = tx.clock+int64(wait), []sup.NodeName{run.Node}
		if c.Schedule.Paused && !run.Manual && tx.has(feature.RunRecords) {
			tx.endWait(sv, c, sup.RunCancelled, gapPaused)
		}
		return
	default:
		tx.finishRun(c, c.runOutcome(tx.failureOf(c)))
	}
	tx.beginQueued(c)
}

func (tx *txn) expireRun(req *ExpireRun) Result {
	c := tx.Child(req.Key)
	if c != nil && c.Schedule != nil && tx.expireWait(tx.supervisors.Get(req.Key.Supervisor), c) {
		return Result{Status: OK}
	}
	if at := c.RunDeadline(); at == 0 || at > tx.clock {
		return stale()
	}
	c = tx.editSchedule(c)
	c.Schedule.Run.Deadline, c.Schedule.Run.Expired = 0, true
	switch sv := tx.supervisors.Get(req.Key.Supervisor); {
	case c.Wants && tx.has(feature.RunRecords):
		tx.endWait(sv, c, sup.RunTimedOut, causeTimeoutWaiting)
	case c.Phase == Unplaced:
		tx.endAttempt(sv, tx.cancelStart(sv, c))
	case c.Phase == Stopping:
	case sv.record.stopping():
		tx.stopSlot(sv, c, WhyShutdown)
	default:
		tx.stopSlot(sv, c, WhyRestart) // leads to endAttempt
	}
	return Result{Status: OK}
}
