package fsm

import (
	"slices"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// MaxRuns bounds the history of a scheduled child.
const MaxRuns = 50

// ScheduleState is the replicated state of a scheduled child. It is immutable.
type ScheduleState struct {
	// Cursor is the time up to which the schedule has been handled. Only a reset moves it back.
	Cursor Cursor `cbor:"1,keyasint"`
	// Revision is the index of the last entry that invalidated the leader's calculations.
	Revision uint64 `cbor:"2,keyasint"`
	// Armed is false until the leader has moved the cursor to the present without running anything.
	Armed   bool         `cbor:"3,keyasint,omitempty"`
	Paused  bool         `cbor:"4,keyasint,omitempty"`
	Run     *RunRecord   `cbor:"5,keyasint,omitempty"` // the active run
	Queued  int64        `cbor:"6,keyasint,omitempty"` // the time that waits for it
	History []*RunRecord `cbor:"7,keyasint,omitempty"` // oldest first, at most MaxRuns
	// NextSpec replaces the child's spec when the active run ends.
	NextSpec    *sup.ChildSpec `cbor:"8,keyasint,omitempty"`
	LastSuccess int64          `cbor:"9,keyasint,omitempty"`
	// DueSince is the first scheduled time that no success has followed.
	DueSince int64 `cbor:"10,keyasint,omitempty"`
}

// Cursor is an instant and, for cron schedules, a local date-time. A scheduled time must exceed both.
type Cursor struct {
	At    int64 `cbor:"1,keyasint,omitempty"`
	Local int64 `cbor:"2,keyasint,omitempty"`
}

// RunRecord is a run, or a series of times that did not run. It holds no free text, which keeps the
// history small. See supervisor.Run for the fields.
type RunRecord struct {
	ID          uint64        `cbor:"1,keyasint,omitempty"`
	Status      sup.RunStatus `cbor:"2,keyasint"`
	ScheduledAt int64         `cbor:"3,keyasint"`
	Manual      bool          `cbor:"4,keyasint,omitempty"`
	StartedAt   int64         `cbor:"5,keyasint,omitempty"`
	EndedAt     int64         `cbor:"6,keyasint,omitempty"`
	Attempts    int           `cbor:"7,keyasint,omitempty"`
	Node        sup.NodeName  `cbor:"8,keyasint,omitempty"`
	Exit        string        `cbor:"9,keyasint,omitempty"`
	Skipped     int           `cbor:"10,keyasint,omitempty"`
	// Deadline is the cluster time at which an active run times out, or 0. ExpireRun replaces it by
	// Expired.
	Deadline int64 `cbor:"11,keyasint,omitempty"`
	Expired  bool  `cbor:"12,keyasint,omitempty"`
}

// LatestSpec returns the spec that was last applied. It differs from Spec while a run of an earlier
// spec is active.
func (c *Child) LatestSpec() *sup.ChildSpec {
	if c.Schedule != nil && c.Schedule.NextSpec != nil {
		return c.Schedule.NextSpec
	}
	return c.Spec
}

// RunDeadline returns the cluster time at which the active run of c times out, or 0. c may be nil.
func (c *Child) RunDeadline() int64 {
	if c == nil || c.Schedule == nil || c.Schedule.Run == nil {
		return 0
	}
	return c.Schedule.Run.Deadline
}

// runOutcome returns succeeded if the last attempt of the unplaced child c exited normally, which can
// also happen just before a stop reaches it.
func (c *Child) runOutcome(otherwise sup.RunStatus) sup.RunStatus {
	if run := c.Schedule.Run; run != nil && run.Attempts > 0 && c.LastExit.Reason == sup.ExitNormal {
		return sup.RunSucceeded
	}
	return otherwise
}

func (st ScheduleState) clone() *ScheduleState {
	if st.Run != nil {
		st.Run = new(*st.Run)
	}
	return &st
}

func (st *ScheduleState) endRun(status sup.RunStatus, now int64) *RunRecord {
	run := st.Run
	st.Run, run.Status, run.EndedAt, run.Deadline, run.Expired = nil, status, now, 0, false
	st.record(run)
	return run
}

func (st *ScheduleState) record(run *RunRecord) {
	st.History = slices.Concat(st.History[max(len(st.History)+1-MaxRuns, 0):], []*RunRecord{run})
}

func milliTime(ms int64) *time.Time {
	if ms == 0 {
		return nil
	}
	return new(time.UnixMilli(ms).UTC())
}
