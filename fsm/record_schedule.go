package fsm

import (
	"slices"
	"time"

	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/manifest/calendar"
	sup "github.com/supnode/supnode/supervisor"
)

// Times in this file are wall times in Unix ms, unless they are called cluster times.

// MaxRuns bounds the history of a scheduled child.
const MaxRuns = 50

const (
	keptFailures     = 20  // the latest failed runs, which later records do not displace
	keptMisses       = 5   // the same for missed times
	maxAttemptDetail = 256 // bytes
)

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
	Queued  int64        `cbor:"6,keyasint,omitempty"` // the scheduled time that waits for Run to end, or 0
	History []*RunRecord `cbor:"7,keyasint,omitempty"` // oldest first, at most MaxRuns
	// NextSpec replaces the child's spec when the active run ends.
	NextSpec    *sup.ChildSpec `cbor:"8,keyasint,omitempty"`
	LastSuccess int64          `cbor:"9,keyasint,omitempty"`
	// DueSince is the first scheduled time that no success has followed.
	DueSince int64 `cbor:"10,keyasint,omitempty"`
	// Gap is set while the schedule is not armed.
	Gap *ScheduleGap `cbor:"260,keyasint,omitempty" since:"4"`
}

// ScheduleGap tells the leader which times it passes over when it arms a schedule. It is immutable.
type ScheduleGap struct {
	Cause string `cbor:"1,keyasint"`
	// Since is when the schedule was created or reset, or 0 if the gap begins at the cursor.
	Since int64 `cbor:"2,keyasint,omitempty"`
	// Former is the timing that was in effect until Changed, if it has changed.
	Former  *sup.Schedule `cbor:"3,keyasint,omitempty"`
	Changed int64         `cbor:"4,keyasint,omitempty"`
}

// The causes of a gap.
const (
	gapCreated  = calendar.BeingCreated
	gapChanged  = "the schedule was being changed"
	gapPaused   = "the schedule was paused"
	gapStopped  = "the supervisor was stopped"
	gapRestored = "the cluster was restored; earlier times may have run after the backup was taken"
)

// Other causes of times that do not run.
const (
	causeOutage   = "the cluster or the job's node was unavailable"
	causeOverlap  = "the previous run had not finished"
	causeDequeued = "dropped while waiting for the previous run"
)

// Cursor is an instant and, for cron schedules, a local date-time. A scheduled time must exceed both.
type Cursor struct {
	At    int64 `cbor:"1,keyasint,omitempty"`
	Local int64 `cbor:"2,keyasint,omitempty"`
}

// RunRecord is a run, or a series of times that did not run. See supervisor.Run for the fields.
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

	Cause      string           `cbor:"260,keyasint,omitempty" since:"4"`
	Through    int64            `cbor:"261,keyasint,omitempty" since:"4"`
	AttemptLog *[]AttemptRecord `cbor:"262,keyasint,omitempty" since:"4"` // a pointer keeps RunRecord comparable
	// Began is the agreed time at which an active run began, or 0. Unlike cluster time, the agreed
	// time advances during an outage.
	Began int64 `cbor:"263,keyasint,omitempty" since:"4"`

	ExitStatus int `cbor:"543,keyasint,omitempty" since:"5"`
}

// AttemptRecord is one placement of a run. See supervisor.RunAttempt for the fields.
type AttemptRecord struct {
	Node             sup.NodeName `cbor:"1,keyasint"`
	Incarnation      uint64       `cbor:"2,keyasint"`
	EndedAt          int64        `cbor:"3,keyasint,omitempty"`
	Cause            string       `cbor:"4,keyasint,omitempty"`
	Detail           string       `cbor:"5,keyasint,omitempty"`
	Output           string       `cbor:"6,keyasint,omitempty"`
	BackgroundKilled bool         `cbor:"7,keyasint,omitempty"`
}

// editLastAttempt returns an editable copy of the last attempt of an editable run, or nil.
func (r *RunRecord) editLastAttempt() *AttemptRecord {
	if r == nil || len(r.attemptLog()) == 0 {
		return nil
	}
	r.AttemptLog = new(slices.Clone(r.attemptLog()))
	return &r.attemptLog()[len(r.attemptLog())-1]
}

func (r *RunRecord) failed() bool {
	return r.Status == sup.RunFailed || r.Status == sup.RunTimedOut || r.Status == sup.RunLost
}

// LatestSpec returns the spec that was last applied. It differs from Spec while a run of an earlier
// spec is active.
func (c *Child) LatestSpec() *sup.ChildSpec {
	if c.Schedule != nil && c.Schedule.NextSpec != nil {
		return c.Schedule.NextSpec
	}
	return c.ownSpec()
}

// RunDeadline returns the cluster time at which the active run of c times out, or 0. c may be nil.
func (c *Child) RunDeadline() int64 {
	if c == nil || c.Schedule == nil || c.Schedule.Run == nil {
		return 0
	}
	return c.Schedule.Run.Deadline
}

// WaitLimit returns the agreed time from which the waiting run of the scheduled child c may no longer
// start an attempt, and the status with which it then ends. The time is 0 if there is no limit.
func (c *Child) WaitLimit() (at int64, status sup.RunStatus) {
	run, spec := c.Schedule.Run, c.Spec.Schedule
	if run == nil || !c.Wants {
		return 0, ""
	}
	if run.Began != 0 && spec.Timeout > 0 {
		at, status = run.Began+spec.Timeout.Std().Milliseconds(), sup.RunTimedOut
	}
	if within := spec.StartWithin(); within > 0 && run.Attempts == 0 && !run.Manual {
		if late := run.ScheduledAt + (spec.Delay(c.Key) + within).Milliseconds(); at == 0 || late < at {
			return late, sup.RunMissed
		}
	}
	return at, status
}

// expectsRun reports whether the scheduled child c has an active run, or will begin one without a request.
func (c *Child) expectsRun() bool {
	st := c.Schedule
	if st.Run != nil {
		return true
	}
	return !st.Paused && len(c.LatestSpec().Schedule.Next(time.UnixMilli(st.Cursor.At), 1)) > 0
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

// endRun removes and returns the active run, without the fields that only an active run needs.
func (st *ScheduleState) endRun(status sup.RunStatus, now int64) *RunRecord {
	run := st.Run
	st.Run = nil
	run.Status, run.EndedAt = status, now
	run.Began, run.Deadline, run.Expired = 0, 0, false
	return run
}

// record appends a run to the history, and keeps the history within MaxRuns.
func (st *ScheduleState) record(run *RunRecord, version int) {
	st.History = slices.Concat(st.History, []*RunRecord{run})
	if len(st.History) <= MaxRuns {
		return
	}
	evicted := 0
	if feature.RunRecords.In(version) {
		evicted = st.oldestEvictableRun()
	}
	st.History = slices.Delete(st.History, evicted, evicted+1)
}

// oldestEvictableRun returns the position of the oldest record that is not a recent failure or miss.
func (st *ScheduleState) oldestEvictableRun() (oldest int) {
	failures, misses := 0, 0
	for i, r := range slices.Backward(st.History) {
		switch {
		case r.failed() && failures < keptFailures:
			failures++
		case r.Status == sup.RunMissed && misses < keptMisses:
			misses++
		default:
			oldest = i
		}
	}
	return oldest
}

// historySize is the size charged for a retained history.
func (st *ScheduleState) historySize() (size int64) {
	for _, run := range st.History {
		size += recordOverhead + int64(len(run.Cause))
		for _, a := range run.attemptLog() {
			size += recordOverhead + int64(len(a.Detail)+len(a.Output))
		}
	}
	return size
}

func milliTime(ms int64) *time.Time {
	if ms == 0 {
		return nil
	}
	return new(time.UnixMilli(ms).UTC())
}

func (r *RunRecord) attemptLog() []AttemptRecord {
	if r.AttemptLog == nil {
		return nil
	}
	return *r.AttemptLog
}
