package fsm

import (
	"cmp"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// The cursor of a schedule is the time up to which the schedule has been handled. While the schedule is
// armed, a run begins when the cursor passes a scheduled time. Its creation, a pause, a change of its
// timing and a restore disarm the schedule until the leader has moved the cursor to the present. The times
// in this gap are recorded but do not run late.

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
	if cause != gapChanged || gap.Cause == "" { // a change does not hide an earlier cause, such as a pause
		gap.Cause = cause
	}
	st.Gap = &gap
}

// changeTiming disarms the schedule of an editable child if its timing differs between from and to.
func (tx *txn) changeTiming(c *Child, from, to *sup.Schedule) {
	st := c.Schedule
	if from.String() != to.String() {
		tx.dropQueuedRun(c)
		tx.disarm(st, gapChanged)
		if st.Gap != nil { // disarm has copied the gap, so it may be modified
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
	if t == nil || t.Stopped == nil || t.Stopped.hasTemplate() {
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

// pauseSchedule pauses the schedule of c, which must come from editSchedule.
func (tx *txn) pauseSchedule(c *Child) {
	tx.dropQueuedRun(c)
	c.Schedule.Paused = true
	c.Schedule.DueSince = 0 // no success is expected during a pause
	c.Schedule.Revision = tx.index
}
