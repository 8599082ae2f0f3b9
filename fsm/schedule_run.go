package fsm

import (
	"cmp"

	sup "github.com/supnode/supnode/supervisor"
)

// retryBackoff delays the retries of a child that has no backoff.
var retryBackoff = sup.Backoff{Initial: 10e9, Max: 600e9, Factor: 2, Jitter: 0.2}

// beginRun is the only way for an idle child to start. Like finishRun, skipRun and dropQueued, it
// requires a child returned by editSchedule.
func (tx *txn) beginRun(c *Child, scheduledAt int64, manual bool) {
	run := &RunRecord{
		ID: sup.Incarnation{Gen: tx.gen, Index: tx.index}.Token(), Status: sup.RunActive,
		ScheduledAt: scheduledAt, Manual: manual, StartedAt: tx.wallMilli(),
	}
	if timeout := c.Spec.Schedule.Timeout; timeout > 0 {
		run.Deadline = tx.clock + int64(timeout)
	}
	c.Schedule.Run = run
	tx.emitRun(sup.EventRunStarted, c, run)
	tx.requestPlacement(tx.supervisors.Get(c.Key.Supervisor), c)
}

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
		return
	case c.LastExit.Reason == sup.ExitError:
		run.Exit = sup.BareExit(c.LastExit.Detail)
		tx.finishRun(c, sup.RunFailed)
	default:
		tx.finishRun(c, c.runOutcome(sup.RunLost))
	}
	if at := c.Schedule.Queued; at != 0 && tx.MayAdvance(c) {
		c.Schedule.Queued = 0
		tx.beginRun(c, at, false)
	}
	tx.dropQueued(c)
}

func (tx *txn) expireRun(req *ExpireRun) Result {
	c := tx.Child(req.Key)
	if at := c.RunDeadline(); at == 0 || at > tx.clock {
		return stale()
	}
	c = tx.editSchedule(c)
	c.Schedule.Run.Deadline, c.Schedule.Run.Expired = 0, true
	switch sv := tx.supervisors.Get(req.Key.Supervisor); {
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
