package fsm

import (
	"fmt"
	"iter"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A scheduled child is an ordinary slot that is idle between runs. The leader does all calendar work
// and proposes AdvanceSchedule; Apply only compares numbers. Wall times here are Unix milliseconds.

// Scheduled yields the scheduled children, by supervisor and in start order.
func (s *State) Scheduled() iter.Seq[*Child] {
	return func(yield func(*Child) bool) {
		for sv := range s.supervisors.All() {
			if sv.scheduled == 0 {
				continue
			}
			for c := range sv.children.All() {
				if c.Schedule != nil && !yield(c) {
					return
				}
			}
		}
	}
}

// advanceSchedule moves the cursor of a schedule, records the times that were passed over, and begins
// the run that is due, if any.
func (tx *txn) advanceSchedule(a *AdvanceSchedule) Result {
	c := tx.Child(a.Key)
	if c == nil || c.Schedule == nil || !tx.MayAdvance(c) || !c.Schedule.accepts(a) {
		return stale()
	}
	c = tx.editSchedule(c)
	st := c.Schedule
	cause := causeOutage
	if st.Gap != nil {
		cause = st.Gap.Cause
	}
	st.Cursor, st.Revision = a.Cursor, tx.index
	st.Armed, st.Gap = true, nil
	if cause == gapPaused { // nobody expected these times to run
		tx.skipRun(c, a.Missed, a.Cursor.At, sup.RunSkipped, cause)
	} else {
		st.expectSuccessSince(a.Due)
		st.expectSuccessSince(a.Missed)
		tx.skipRun(c, a.Missed, a.Cursor.At, sup.RunMissed, cause)
	}
	if a.Due != 0 {
		tx.handleDueRun(c, a.Due)
	}
	return Result{Status: OK}
}

// accepts reports whether the leader calculated the command from this state of the schedule, so that no
// scheduled time can run twice.
func (st *ScheduleState) accepts(a *AdvanceSchedule) bool {
	movesBack := a.Cursor.At < st.Cursor.At || a.Cursor.Local < st.Cursor.Local
	if a.Revision != st.Revision || movesBack {
		return false
	}
	passesDueTime := st.Cursor.At < a.Due && a.Due <= a.Cursor.At
	return a.Due == 0 || st.Armed && passesDueTime
}

// expectSuccessSince lowers DueSince to a scheduled time. It does nothing if at is 0.
func (st *ScheduleState) expectSuccessSince(at int64) {
	if at != 0 && (st.DueSince == 0 || at < st.DueSince) {
		st.DueSince = at
	}
}

// handleDueRun begins the run of a scheduled time. If another run is active, the overlap policy decides.
func (tx *txn) handleDueRun(c *Child, at int64) {
	switch {
	case c.isDown():
		tx.beginRun(c, at, bySchedule)
	case c.LatestSpec().Schedule.Overlap == sup.OverlapWait:
		tx.dropQueuedRun(c)
		c.Schedule.Queued = at
	default:
		tx.skipRun(c, at, at, sup.RunSkipped, causeOverlap)
	}
}

// ScheduledChild returns the record of a scheduled child.
func (s *State) ScheduledChild(k sup.Key) (*Child, *sup.Problem) {
	switch c := s.Child(k); {
	case c == nil:
		return nil, s.NoChild(k)
	case c.Schedule == nil:
		return nil, conflict(k, "child %s has no schedule", k)
	default:
		return c, nil
	}
}

// controlSchedule runs, pauses, resumes or resets a schedule on request.
func (tx *txn) controlSchedule(req *ControlSchedule) Result {
	k := req.Key
	c, p := tx.ScheduledChild(k)
	if p != nil {
		return refused(p)
	}
	if rec := tx.Supervisor(k.Supervisor); rec.stopping() {
		return refused(tx.supervisorStopped(rec))
	}
	res := done(k.Supervisor, k.Child)
	c = tx.editSchedule(c)
	switch req.Action {
	case sup.ScheduleRun:
		if !tx.mayBeginRuns(c) {
			return refused(busy(fmt.Sprintf(
				"cannot run %s while its supervisor is starting or the cluster is held after a recovery", k), noBound))
		}
		if !c.isDown() {
			return refused(conflict(k, "a run of %s is already active; wait for it, or cancel it with `supnode children stop %[1]s`", k))
		}
		tx.beginRun(c, tx.wallMilli(), byRequest)
		res.Outcome.Run = c.Schedule.Run.ID
	case sup.SchedulePause:
		tx.pauseSchedule(c)
		if c.Wants && tx.has(feature.RunRecords) {
			tx.endWait(tx.supervisors.Get(k.Supervisor), c, sup.RunCancelled, gapPaused)
		}
	case sup.ScheduleResume:
		if c.Why == WhyHalt {
			return refused(busy(fmt.Sprintf("child %s is still stopping; try again", k), noBound))
		}
		if c.Schedule.Paused {
			c.Schedule.Paused, c.Halted = false, false
			tx.disarm(c.Schedule, gapPaused)
		}
	case sup.ScheduleReset:
		c.Schedule.Cursor, c.Schedule.DueSince, c.Schedule.Gap = Cursor{}, 0, nil
		tx.dropQueuedRun(c)
		tx.disarm(c.Schedule, gapChanged)
	default:
		return refused(sup.InvalidSpec([]sup.FieldError{{Location: "action", Message: "use run, pause, resume or reset"}}))
	}
	return res
}

// updateSchedule gives a scheduled child the spec of a manifest, for future runs only. A run that has
// not found a node yet counts as a future run, since the new spec may be what it needs.
func (tx *txn) updateSchedule(sv *supervisor, c *Child, spec *sup.ChildSpec) {
	if len(c.LatestSpec().Differing(*spec)) == 0 {
		return
	}
	from, to := c.LatestSpec().Schedule, spec.Schedule
	c = tx.editSchedule(c)
	st := c.Schedule
	st.Revision = tx.index
	tx.changeTiming(c, from, to)
	if st.Run != nil && st.Run.Attempts > 0 {
		st.NextSpec = spec
		sv.replicas.mentions.addSpec(spec)
		return
	}
	st.NextSpec = nil
	tx.retryPlacement(tx.storeSpec(sv, c, spec))
}

// checkScheduleChanges refuses a manifest that adds a schedule to an existing child or removes one.
func (sv *supervisor) checkScheduleChanges(spec *sup.Spec) *sup.Problem {
	for i := range spec.Children {
		next := &spec.Children[i]
		if next.Schedule == nil && sv.scheduled == 0 {
			continue
		}
		if c := sv.children.Get(next.ID); c != nil && (c.Schedule == nil) != (next.Schedule == nil) {
			return conflict(c.Key,
				"cannot add or remove the schedule of the existing child %s; terminate it first or use another id",
				c.Key)
		}
	}
	return nil
}

// restartSchedules runs after a restore. The state may be old, so its runs may have finished and
// later times may have run (T5).
func (tx *txn) restartSchedules() {
	for c := range tx.Scheduled() {
		c = tx.editSchedule(c)
		tx.cancelStart(tx.supervisors.Get(c.Key.Supervisor), c)
		if run := c.Schedule.Run; run != nil && tx.has(feature.RunRecords) {
			run.Cause = gapRestored
		}
		tx.finishRun(c, sup.RunLost)
		tx.skipRun(c, c.Schedule.Queued, c.Schedule.Queued, sup.RunLost, gapRestored)
		c.Schedule.Queued = 0
		tx.disarm(c.Schedule, gapRestored)
	}
}
