package fsm

import (
	"cmp"
	"slices"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// MaxRuns bounds the history of a scheduled child.
const MaxRuns = 50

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

// ExpireRun stops a child's active run. It is stale unless the run's deadline has passed.
type ExpireRun struct {
	Key sup.Key `cbor:"1,keyasint"`
}

// retryBackoff delays the retries of a child that has no backoff.
var retryBackoff = sup.Backoff{Initial: 10e9, Max: 600e9, Factor: 2, Jitter: 0.2}

func (s *State) wallMilli() int64 { return s.wall / int64(time.Millisecond) }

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

// countAttempt charges a placement to the run. Waiting for the node's report would be too late: a
// lost node may have run the command without reporting it.
func (tx *txn) countAttempt(c *Child) {
	run := tx.editSchedule(c).Schedule.Run
	run.Attempts, run.Node = run.Attempts+1, c.Node
}

// retryElsewhere refunds the attempt of a node that could not start the command (S18).
func (tx *txn) retryElsewhere(sv *supervisor, c *Child) *Child {
	c = tx.editSchedule(c)
	c.Schedule.Run.Attempts--
	return tx.requestPlacement(sv, c)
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

// runOutcome returns succeeded if the last attempt of the unplaced child c exited normally, which can
// also happen just before a stop reaches it.
func (c *Child) runOutcome(otherwise sup.RunStatus) sup.RunStatus {
	if run := c.Schedule.Run; run != nil && run.Attempts > 0 && c.LastExit.Reason == sup.ExitNormal {
		return sup.RunSucceeded
	}
	return otherwise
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

// RunDeadline returns the cluster time at which the active run of c times out, or 0. c may be nil.
func (c *Child) RunDeadline() int64 {
	if c == nil || c.Schedule == nil || c.Schedule.Run == nil {
		return 0
	}
	return c.Schedule.Run.Deadline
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

func (st *ScheduleState) endRun(status sup.RunStatus, now int64) *RunRecord {
	run := st.Run
	st.Run, run.Status, run.EndedAt, run.Deadline, run.Expired = nil, status, now, 0, false
	st.record(run)
	return run
}

func (st *ScheduleState) record(run *RunRecord) {
	st.History = slices.Concat(st.History[max(len(st.History)+1-MaxRuns, 0):], []*RunRecord{run})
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

func milliTime(ms int64) *time.Time {
	if ms == 0 {
		return nil
	}
	return new(time.UnixMilli(ms).UTC())
}
