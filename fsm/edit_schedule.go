package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// editSchedule returns an editable copy of c whose schedule state and active run are editable too.
func (tx *txn) editSchedule(c *Child) *Child {
	c = tx.editSlot(tx.supervisors.Get(c.Key.Supervisor), c)
	c.Schedule = c.Schedule.clone()
	return c
}

// noteSchedules tells the leader to look at a supervisor's schedules again.
func (tx *txn) noteSchedules(sv *supervisor) {
	if sv.scheduled == 0 {
		return
	}
	for c := range sv.children.All() {
		if c.Schedule != nil {
			tx.editSlot(sv, c)
		}
	}
}

// disarm makes the leader move the cursor to the present and record the times that it passes (T5).
func (tx *txn) disarm(st *ScheduleState, cause string) {
	st.Armed, st.Revision = false, tx.index
	if !tx.has(feature.RunRecords) {
		return
	}
	gap := *cmp.Or(st.Gap, &ScheduleGap{})
	if st.Cursor.At == 0 && gap.Since == 0 {
		gap.Since = tx.wallMilli()
	}
	if cause != gapChanged || gap.Cause == "" {
		gap.Cause = cause
	}
	st.Gap = &gap
}

// changeTiming disarms the schedule of an editable child if its timing differs between from and to.
func (tx *txn) changeTiming(c *Child, from, to *sup.Schedule) {
	st := c.Schedule
	if from.String() != to.String() {
		tx.dropQueued(c)
		tx.disarm(st, gapChanged)
		if st.Gap != nil { // disarm has copied it
			st.Gap.Former, st.Gap.Changed = cmp.Or(st.Gap.Former, from), tx.wallMilli()
		}
	}
	if from.TimeZone != to.TimeZone {
		st.Cursor.Local = 0
	}
}

// retainedSchedules returns the scheduled children that a supervisor had before it stopped.
func (s *State) retainedSchedules(n sup.Name) map[sup.ChildID]*Child {
	t := s.trees.Get(n)
	if t == nil || t.Stopped == nil || t.Stopped.simple() {
		return nil
	}
	found := map[sup.ChildID]*Child{}
	for _, c := range t.retained {
		if c.Schedule != nil {
			found[c.Spec.ID] = c
		}
	}
	return found
}

// inheritSchedule gives a new child the cursor, pause and history of its predecessor, which may be nil.
func (tx *txn) inheritSchedule(c, old *Child) {
	if old == nil || c.Schedule == nil || !tx.has(feature.RunRecords) {
		return
	}
	c = tx.editSchedule(c)
	c.Schedule = old.Schedule.clone()
	c.Schedule.Paused = c.Schedule.Paused || old.Halted
	tx.disarm(c.Schedule, gapStopped)
	tx.changeTiming(c, old.Spec.Schedule, c.Spec.Schedule)
}

// makeIdle replaces the start of a scheduled child, which counts as started without running.
func (tx *txn) makeIdle(sv *supervisor, c *Child) *Child {
	c = tx.cancelRun(c)
	if !c.Started() {
		c.waiveFirstStart()
		tx.countInitDone(sv)
	}
	return c
}

// pause pauses the schedule of c, which must come from editSchedule.
func (tx *txn) pause(c *Child) {
	tx.dropQueued(c)
	c.Schedule.Paused, c.Schedule.DueSince, c.Schedule.Revision = true, 0, tx.index
}

// countAttempt charges a placement to the run. Waiting for the node's report would be too late: a
// lost node may have run the command without reporting it.
func (tx *txn) countAttempt(c *Child) {
	run := tx.editSchedule(c).Schedule.Run
	if tx.has(feature.RunRecords) { // this replaces the record of a refunded attempt
		kept := run.attemptLog()[:min(len(run.attemptLog()), run.Attempts)]
		run.AttemptLog = new(slices.Concat(kept, []AttemptRecord{{Node: c.Node, Incarnation: c.Inc.Token()}}))
	}
	if run.Deadline != 0 && tx.agreed != 0 && tx.has(feature.RunRecords) { // deduct outages from the time that remains
		run.Began = cmp.Or(run.Began, tx.agreed)
		run.Deadline = min(run.Deadline, tx.clock+int64(c.Spec.Schedule.Timeout)-max(tx.agreed-run.Began, 0)*1e6)
	}
	run.Attempts, run.Node = run.Attempts+1, c.Node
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
	detail, a.BackgroundKilled = strings.CutSuffix(detail, sup.BackgroundKilled)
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
	case tx.agreed == 0: // the leader proposes the placement again
		return limit == 0
	}
	return !tx.expireWait(sv, c)
}

// expireWait ends the waiting run of c if its WaitLimit has passed.
func (tx *txn) expireWait(sv *supervisor, c *Child) bool {
	limit, status := c.WaitLimit()
	if limit == 0 || tx.agreed < limit || !tx.has(feature.RunRecords) {
		return false
	}
	cause := causeTimeoutWaiting
	if status == sup.RunMissed {
		cause = fmt.Sprint("could not start within ", c.Spec.Schedule.StartWithin())
	}
	tx.endWait(sv, c, status, cause)
	return true
}

const causeTimeoutWaiting = "the timeout expired before the command could start"

// endWait ends a run that waits for a node or for its next attempt.
func (tx *txn) endWait(sv *supervisor, c *Child, status sup.RunStatus, cause string) {
	if c.PendingReason != "" {
		cause = truncate(cause+"; "+c.PendingReason, maxAttemptDetail)
	}
	c = tx.editSchedule(tx.cancelStart(sv, c))
	run := c.Schedule.Run
	if run.Cause = cause; status == sup.RunCancelled && run.Attempts > 0 { // an earlier attempt decides the outcome
		run.Cause, status = "not retried because "+cause, tx.failureOf(c)
	}
	tx.finishRun(c, status)
	tx.beginQueued(c)
}

// failureOf returns the status of a run whose last attempt did not succeed, and records its exit.
func (tx *txn) failureOf(c *Child) sup.RunStatus {
	if c.LastExit.Reason != sup.ExitError {
		return sup.RunLost
	}
	detail := c.LastExit.Detail
	if tx.has(feature.RunRecords) {
		detail = strings.TrimSuffix(detail, sup.BackgroundKilled)
	}
	c.Schedule.Run.Exit = sup.Exit{Detail: detail, Cause: c.LastExit.Cause}.Bare()
	c.Schedule.Run.ExitStatus = c.LastExit.ExitStatus
	return sup.RunFailed
}

// beginRun is the only way for an idle child to start. Like finishRun, skipRun and dropQueued, it
// requires a child returned by editSchedule.
func (tx *txn) beginRun(c *Child, scheduledAt int64, manual bool) {
	run := &RunRecord{
		ID: sup.Incarnation{Gen: tx.gen, Index: tx.index}.Token(), Status: sup.RunActive,
		ScheduledAt: scheduledAt, Manual: manual, StartedAt: tx.wallMilli(),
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

// beginQueued begins the run that was waiting for the one that has just ended, if any.
func (tx *txn) beginQueued(c *Child) {
	if at := c.Schedule.Queued; at != 0 && tx.MayAdvance(c) {
		c.Schedule.Queued = 0
		tx.beginRun(c, at, false)
	}
	tx.dropQueued(c)
}

// cancelRun ends the active and queued runs of an unplaced child, and returns it editable.
func (tx *txn) cancelRun(c *Child) *Child {
	c = tx.editSchedule(c)
	tx.dropQueued(c)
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
	if a := run.editLastAttempt(); a != nil && run.failed() && a.EndedAt != 0 && len(run.attemptLog()) == run.Attempts {
		a.Output = c.LastExit.Output // the log may be lost with its node
	}
	st.record(run, tx.version)
	tx.emitRun(sup.EventRunFinished, c, run)
	if status == sup.RunSucceeded {
		st.LastSuccess, st.DueSince = tx.wallMilli(), st.Queued
	}
	tx.storeSpec(tx.supervisors.Get(c.Key.Supervisor), c, c.LatestSpec())
	st.NextSpec, c.Suspect = nil, nil // short runs would never clear a suspicion (S46)
}

// skipRun records that the time at, unless it is 0, does not run, nor any other up to through that
// has no record of its own.
func (tx *txn) skipRun(c *Child, at, through int64, status sup.RunStatus, cause string) {
	if at == 0 {
		return
	}
	st, run := c.Schedule, &RunRecord{Status: status, ScheduledAt: at, EndedAt: tx.wallMilli()}
	if tx.has(feature.RunRecords) {
		run.Cause, run.Through = cause, through
	}
	tx.emitRun(sup.EventRunSkipped, c, run)
	if status == sup.RunSkipped && cause != gapPaused { // the times of a pause are not counted
		run.Skipped = 1
		if last := len(st.History) - 1; last >= 0 && st.History[last].Status == status && st.History[last].Cause == run.Cause {
			run.ScheduledAt, run.Skipped = st.History[last].ScheduledAt, st.History[last].Skipped+1
			st.History = st.History[:last]
		}
	}
	st.record(run, tx.version)
}

func (tx *txn) dropQueued(c *Child) {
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

// retryElsewhere refunds the attempt of a node that could not start the command (S18).
func (tx *txn) retryElsewhere(sv *supervisor, c *Child) *Child {
	c = tx.editSchedule(c)
	c.Schedule.Run.Attempts--
	return tx.requestPlacement(sv, c)
}
