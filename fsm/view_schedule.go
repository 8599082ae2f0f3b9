package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/calendar"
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
	}
	if st.Paused {
		return i
	}
	cal, invalid := i.Schedule.Calendar()
	if invalid != nil {
		i.Blocked = invalid.Message
		return i
	}
	cursor := calendar.Cursor(st.Cursor)
	if !st.Armed {
		cursor = cal.Advance(cursor, now.UnixMilli())
	}
	if next, ok := cal.Next(cursor); ok {
		i.NextRun = milliTime(next.At)
	}
	if handled := cal.Time(cursor); handled.Sub(now) > time.Minute {
		i.Blocked = fmt.Sprintf("times up to %s have already been handled, so a clock is or was wrong; "+
			"once the clocks are correct, run `supnode schedules reset %s`", handled.Format(time.RFC3339), c.Key)
	}
	if due := cmp.Or(milliTime(st.DueSince), i.NextRun); due != nil {
		expected := due.Add(cmp.Or(i.Schedule.Timeout.Std(), defaultRunTime))
		i.Overdue = sup.Of(max(now.Sub(expected), 0).Truncate(time.Second))
	}
	return i
}

// lastRun returns the last run that began and has finished, or nil.
func (st *ScheduleState) lastRun() *RunRecord {
	for _, run := range slices.Backward(st.History) {
		if run.ID != 0 {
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
		runs = append(runs, st.Run.info())
	}
	for _, run := range slices.Backward(st.History) {
		runs = append(runs, run.info())
	}
	slices.SortStableFunc(runs, func(a, b sup.Run) int { return b.ScheduledAt.Compare(a.ScheduledAt) })
	return runs
}

func (r *RunRecord) info() sup.Run {
	return sup.Run{
		ID: r.ID, Status: r.Status, ScheduledAt: time.UnixMilli(r.ScheduledAt).UTC(), Manual: r.Manual,
		StartedAt: milliTime(r.StartedAt), EndedAt: milliTime(r.EndedAt),
		Attempts: r.Attempts, Node: r.Node, Exit: r.Exit, Skipped: r.Skipped,
	}
}
