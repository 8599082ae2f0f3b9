package fsm

import sup "github.com/supnode/supnode/supervisor"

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

func (tx *txn) disarm(st *ScheduleState) { st.Armed, st.Revision = false, tx.index }

// makeIdle replaces the start of a scheduled child, which counts as started without running.
func (tx *txn) makeIdle(sv *supervisor, c *Child) *Child {
	c = tx.cancelRun(c)
	if !c.Started() {
		c.Ran = true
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
	run.Attempts, run.Node = run.Attempts+1, c.Node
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
	tx.emitRun(sup.EventRunFinished, c, st.endRun(status, tx.wallMilli()))
	if status == sup.RunSucceeded {
		st.LastSuccess, st.DueSince = tx.wallMilli(), st.Queued
	}
	tx.storeSpec(tx.supervisors.Get(c.Key.Supervisor), c, c.LatestSpec())
	st.NextSpec, c.Suspect = nil, nil // short runs would never clear a suspicion (S46)
}

// skipRun records that the time at, unless it is 0, does not run.
func (tx *txn) skipRun(c *Child, at int64, status sup.RunStatus) {
	if at == 0 {
		return
	}
	st, run := c.Schedule, &RunRecord{Status: status, ScheduledAt: at, EndedAt: tx.wallMilli()}
	tx.emitRun(sup.EventRunSkipped, c, run)
	if status == sup.RunSkipped {
		run.Skipped = 1
		if last := len(st.History) - 1; last >= 0 && st.History[last].Status == status {
			run.ScheduledAt, run.Skipped = st.History[last].ScheduledAt, st.History[last].Skipped+1
			st.History = st.History[:last]
		}
	}
	st.record(run)
}

func (tx *txn) dropQueued(c *Child) {
	tx.skipRun(c, c.Schedule.Queued, sup.RunSkipped)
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
