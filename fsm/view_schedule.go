package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/manifest/calendar"
	sup "github.com/supnode/supnode/supervisor"
)

// defaultRunTime is how soon after a scheduled time a success is expected if there is no timeout.
const defaultRunTime = time.Hour

// ScheduleInfo describes a scheduled child, without its history, at the given cluster and wall times.
// It depends on this host's zone database, so Apply must not use it.
func (c *Child) ScheduleInfo(clock int64, now time.Time) sup.ScheduleInfo {
	st := c.Schedule
	i := sup.ScheduleInfo{
		Supervisor: c.Key.Supervisor, Child: c.Key.Child, Schedule: *c.LatestSpec().Schedule, Status: c.Status(clock),
		Paused: st.Paused, Queued: milliTime(st.Queued), LastSuccess: milliTime(st.LastSuccess),
	}
	if last := st.lastRun(); last != nil {
		i.LastRun = new(last.info())
		if st.failing() {
			i.Failure = last.summary()
		}
	}
	switch i.Status {
	case sup.StatusPending:
		i.Waiting = c.PendingReason
	case sup.StatusBackoff:
		i.Waiting = fmt.Sprintf("attempt %d did not succeed and will be retried", st.Run.Attempts)
	}
	if st.Paused {
		return i
	}
	cal, invalid := i.Schedule.Calendar()
	if invalid != nil {
		i.Blocked = invalid.Message
		return i
	}
	cursor, delay := calendar.Cursor(st.Cursor), i.Schedule.Delay(c.Key)
	if !st.Armed { // the leader is about to move the cursor to the present
		cursor = cal.Advance(cursor, now.UnixMilli())
	}
	if next, ok := cal.Next(cursor); ok {
		i.NextRun = milliTime(next.At + delay.Milliseconds())
	}
	if handled := cal.Time(cursor); handled.Sub(now) > time.Minute {
		i.Blocked = fmt.Sprintf("times up to %s have already been handled, so a clock is or was wrong; "+
			"once the clocks are correct, run `supnode schedules reset %s`", handled.Format(time.RFC3339), c.Key)
	}
	due := i.NextRun
	if st.DueSince != 0 {
		due = milliTime(st.DueSince + delay.Milliseconds())
	}
	if due != nil {
		expected := due.Add(cmp.Or(i.Schedule.Timeout.Std(), defaultRunTime))
		i.Overdue = sup.Of(max(now.Sub(expected), 0).Truncate(time.Second))
	}
	return i
}

// lastRun returns the last run that began and has finished, or nil.
func (st *ScheduleState) lastRun() *RunRecord {
	for _, run := range slices.Backward(st.History) {
		if run.ID != 0 { // skipped and missed times have no ID
			return run
		}
	}
	return nil
}

// failing reports whether the last run ended without success, other than on request.
func (st *ScheduleState) failing() bool {
	last := st.lastRun()
	return !st.Paused && last != nil && last.Status != sup.RunSucceeded && last.Status != sup.RunCancelled
}

// Runs returns the active run and the history, latest scheduled time first.
func (st *ScheduleState) Runs() (runs []sup.Run) {
	if st.Run != nil {
		runs = append(runs, st.Run.details())
	}
	for _, run := range slices.Backward(st.History) {
		runs = append(runs, run.details())
	}
	slices.SortStableFunc(runs, func(a, b sup.Run) int { return b.ScheduledAt.Compare(a.ScheduledAt) })
	return runs
}

func (r *RunRecord) info() sup.Run {
	return sup.Run{
		ID: r.ID, Status: r.Status, ScheduledAt: time.UnixMilli(r.ScheduledAt).UTC(), Manual: r.Manual,
		StartedAt: milliTime(r.StartedAt), EndedAt: milliTime(r.EndedAt),
		Attempts: r.Attempts, Node: r.Node, Exit: r.Exit, ExitStatus: r.ExitStatus,
		Skipped: r.Skipped, Cause: r.Cause, Through: milliTime(r.Through),
	}
}

// details is info with the attempts.
func (r *RunRecord) details() sup.Run {
	run := r.info()
	for _, a := range r.attemptLog() {
		run.AttemptLog = new(append(run.LoggedAttempts(), sup.RunAttempt{
			Node: a.Node, Incarnation: a.Incarnation, EndedAt: milliTime(a.EndedAt),
			Cause: a.Cause, Detail: a.Detail, Output: a.Output, BackgroundKilled: a.BackgroundKilled,
		}))
	}
	return run
}

// summary gives the status and cause of a finished run, without any program output.
func (r *RunRecord) summary() string {
	cause := cmp.Or(r.Cause, r.Exit)
	if n := len(r.attemptLog()); n > 0 {
		cause = cmp.Or(cause, r.attemptLog()[n-1].Cause)
	}
	if cause == "" {
		return string(r.Status)
	}
	return fmt.Sprintf("%s (%s)", r.Status, cause)
}
