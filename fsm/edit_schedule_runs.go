package fsm

import (
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A scheduled child has at most one active run and one queued time, which is a scheduled time that waits
// for the active run to end. Every scheduled time ends up in the child's history, whether or not it ran.
// Except for cancelRun, the functions here require a child that editSchedule has returned.

// runTrigger is the reason for which a run begins.
type runTrigger uint8

const (
	bySchedule runTrigger = iota
	byRequest
)

// beginRun begins a run, which is the only way for a scheduled child to start.
func (tx *txn) beginRun(c *Child, scheduledAt int64, trigger runTrigger) {
	run := &RunRecord{
		ID: sup.Incarnation{Gen: tx.gen, Index: tx.index}.Token(), Status: sup.RunActive,
		ScheduledAt: scheduledAt, Manual: trigger == byRequest, StartedAt: tx.wallMilli(),
	}
	if timeout := c.Spec.Schedule.Timeout; timeout > 0 {
		run.Deadline = tx.clock + int64(timeout)
		if tx.has(feature.RunRecords) {
			run.Began = tx.agreed
		}
	}
	c.Schedule.Run = run
	tx.emitRun(sup.EventRunStarted, c, run)
	tx.requestPlacement(tx.supervisors.Get(c.Key.Supervisor), c)
}

// beginQueuedRun begins the run that was waiting for the one that has just ended, if any.
func (tx *txn) beginQueuedRun(c *Child) {
	if at := c.Schedule.Queued; at != 0 && tx.MayAdvance(c) {
		c.Schedule.Queued = 0
		tx.beginRun(c, at, bySchedule)
	}
	tx.dropQueuedRun(c)
}

// cancelRun ends the active and queued runs of an unplaced child, and returns it editable.
func (tx *txn) cancelRun(c *Child) *Child {
	c = tx.editSchedule(c)
	tx.dropQueuedRun(c)
	tx.finishRun(c, c.runOutcome(sup.RunCancelled))
	return c
}

// finishRun moves the active run, if any, to the history.
func (tx *txn) finishRun(c *Child, status sup.RunStatus) {
	st := c.Schedule
	if st.Run == nil {
		return
	}
	run := st.endRun(status, tx.wallMilli())
	last := run.editLastAttempt()
	causedLastExit := last != nil && last.EndedAt != 0 && len(run.attemptLog()) == run.Attempts
	if run.failed() && causedLastExit {
		last.Output = c.LastExit.Output // the log may be lost with its node
	}
	st.record(run, tx.version)
	tx.emitRun(sup.EventRunFinished, c, run)
	if status == sup.RunSucceeded {
		st.LastSuccess, st.DueSince = tx.wallMilli(), st.Queued
	}
	tx.storeSpec(tx.supervisors.Get(c.Key.Supervisor), c, c.LatestSpec())
	st.NextSpec = nil
	c.Suspect = nil // short runs would never clear a suspicion (S46)
}

// skipRun records that the scheduled times from at until through do not run, except for those that have
// their own record. It does nothing if at is 0.
func (tx *txn) skipRun(c *Child, at, through int64, status sup.RunStatus, cause string) {
	if at == 0 {
		return
	}
	st := c.Schedule
	run := &RunRecord{Status: status, ScheduledAt: at, EndedAt: tx.wallMilli()}
	if tx.has(feature.RunRecords) {
		run.Cause, run.Through = cause, through
	}
	tx.emitRun(sup.EventRunSkipped, c, run)
	if status == sup.RunSkipped && cause != gapPaused { // the record of a pause does not say how many times it covers
		run.Skipped = 1
		st.absorbPreviousSkips(run)
	}
	st.record(run, tx.version)
}

// absorbPreviousSkips moves the last record of the history into run if both were skipped for the same
// cause, so that a long overlap does not fill the history.
func (st *ScheduleState) absorbPreviousSkips(run *RunRecord) {
	last := len(st.History) - 1
	if last < 0 {
		return
	}
	if previous := st.History[last]; previous.Status == run.Status && previous.Cause == run.Cause {
		run.ScheduledAt = previous.ScheduledAt
		run.Skipped += previous.Skipped
		st.History = st.History[:last]
	}
}

// dropQueuedRun skips the time that waits for the active run, if any.
func (tx *txn) dropQueuedRun(c *Child) {
	tx.skipRun(c, c.Schedule.Queued, c.Schedule.Queued, sup.RunSkipped, causeDequeued)
	c.Schedule.Queued = 0
}

func (tx *txn) emitRun(typ sup.EventType, c *Child, run *RunRecord) {
	e := sup.Event{
		Type: typ, Supervisor: c.Key.Supervisor, Child: c.Key.Child, Node: run.Node,
		Run: run.ID, ScheduledAt: milliTime(run.ScheduledAt), Attempt: uint64(run.Attempts), Exit: run.Exit,
	}
	if typ != sup.EventRunStarted {
		e.Reason = string(run.Status)
	} else if run.Manual {
		e.Reason = "manual"
	}
	tx.emit(e)
}
