package supervisor

import "time"

// StatusIdle is the status of a scheduled child between runs.
const StatusIdle Status = "idle"

// Events of scheduled children. Reason holds the RunStatus of a finished or skipped run.
const (
	EventRunStarted  EventType = "run_started"
	EventRunFinished EventType = "run_finished"
	EventRunSkipped  EventType = "run_skipped"
)

// RunStatus is the state or outcome of a run.
type RunStatus string

// The statuses of a run.
const (
	RunActive    RunStatus = "active"
	RunSucceeded RunStatus = "succeeded"
	RunFailed    RunStatus = "failed"
	RunTimedOut  RunStatus = "timed_out"
	RunLost      RunStatus = "lost" // its node was lost or shut down; it may have done all of its work or none
	RunCancelled RunStatus = "cancelled"
	RunSkipped   RunStatus = "skipped" // not started, because another run was active or the schedule was paused
	RunMissed    RunStatus = "missed"  // not started, because of an outage or the start deadline
)

// Run is an entry in the history of a scheduled child.
type Run struct {
	ID          uint64     `json:"id,omitempty" doc:"The value of SUPNODE_RUN. Omitted for times that began no run."`
	Status      RunStatus  `json:"status" enum:"active,succeeded,failed,timed_out,lost,cancelled,skipped,missed"`
	ScheduledAt time.Time  `json:"scheduled_at" doc:"The scheduled time, or the first of several skipped or missed ones."`
	Manual      bool       `json:"manual,omitempty" doc:"The run was started on request."`
	StartedAt   *time.Time `json:"started_at,omitempty"`
	EndedAt     *time.Time `json:"ended_at,omitempty"`
	Attempts    int        `json:"attempts,omitempty"`
	Node        NodeName   `json:"node,omitempty" doc:"Node of the last attempt."`
	Exit        string     `json:"exit,omitempty" output:"none" doc:"Exit status or signal of a failed run."`
	Skipped     int        `json:"skipped,omitempty" doc:"Number of consecutive times that were skipped."`

	Cause   string     `json:"cause,omitempty" output:"none" doc:"Why the run did not start or was ended, if its attempts do not explain that." since:"4"`
	Through *time.Time `json:"through,omitempty" doc:"End of the period whose skipped or missed times this record covers." since:"4"`
	// AttemptLog is a pointer so that Run stays comparable; see LoggedAttempts.
	AttemptLog *[]RunAttempt `json:"attempt_log,omitempty" doc:"The attempts, oldest first. Omitted in lists." since:"4"`

	ExitStatus int `json:"exit_status,omitempty" doc:"Exit status of a failed run, or 128 plus the number of the signal that ended it." since:"5"`
}

// LoggedAttempts returns the attempts in AttemptLog, if any.
func (r Run) LoggedAttempts() []RunAttempt {
	if r.AttemptLog == nil {
		return nil
	}
	return *r.AttemptLog
}

// RunAttempt is one start of a run's command.
type RunAttempt struct {
	Node             NodeName   `json:"node"`
	Incarnation      uint64     `json:"incarnation"`
	EndedAt          *time.Time `json:"ended_at,omitempty"`
	Cause            string     `json:"cause,omitempty" output:"none" doc:"Why the attempt did not succeed, without any program output."`
	Detail           string     `json:"detail,omitempty" output:"omit" doc:"The full error, if it says more than cause. Requires the operator role."`
	Output           string     `json:"output,omitempty" output:"omit" doc:"Last output of the final attempt of a recent failure. Requires the operator role."`
	BackgroundKilled bool       `json:"background_killed,omitempty" doc:"Processes that outlived the command were killed."`
}

// ScheduleInfo is the state of a scheduled child.
type ScheduleInfo struct {
	Supervisor  Name       `json:"supervisor"`
	Child       ChildID    `json:"child"`
	Schedule    Schedule   `json:"schedule"`
	Status      Status     `json:"status" doc:"The child's status: idle between runs."`
	Paused      bool       `json:"paused"`
	NextRun     *time.Time `json:"next_run,omitempty" doc:"Omitted if the schedule is paused or has no further time."`
	Queued      *time.Time `json:"queued,omitempty" doc:"The scheduled time that waits for the active run."`
	LastRun     *Run       `json:"last_run,omitempty" doc:"The most recent run that has finished."`
	LastSuccess *time.Time `json:"last_success,omitempty"`
	Overdue     Duration   `json:"overdue,omitempty" doc:"How late the next success is. It is expected within the timeout, or an hour, of a scheduled time."`
	Blocked     string     `json:"blocked,omitempty" output:"none" doc:"Why no runs are being scheduled, such as clocks that disagree."`
	Runs        []Run      `json:"runs,omitempty" doc:"The active run and up to 50 records, newest first, including the last 20 failures. Omitted in lists."`

	Failure string `json:"failure,omitempty" output:"none" doc:"Why the last run did not succeed. Omitted if it did, was cancelled, or the schedule is paused." since:"4"`
	Waiting string `json:"waiting,omitempty" output:"none" doc:"Why the active run is not running: no node can take it, or a retry is delayed." since:"4"`
}

// ScheduleAction is an operation on a schedule.
type ScheduleAction string

// The operations on a schedule.
const (
	// ScheduleRun begins a run now, even if the schedule is paused. It fails while a run is active.
	ScheduleRun ScheduleAction = "run"
	// SchedulePause stops scheduling and cancels a run that is waiting. A running attempt continues.
	SchedulePause ScheduleAction = "pause"
	// ScheduleResume continues from now, without making up for the pause.
	ScheduleResume ScheduleAction = "resume"
	// ScheduleReset continues from now after clocks were ahead. Times that ran early run again.
	ScheduleReset ScheduleAction = "reset"
)
