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
	RunSkipped   RunStatus = "skipped" // not started, because another run was active
	RunMissed    RunStatus = "missed"  // not started, because the time passed during an outage
)

// Run is an entry in the history of a scheduled child.
type Run struct {
	ID          uint64     `json:"id,omitempty" doc:"The value of SUPNODE_RUN. Omitted for skipped and missed times."`
	Status      RunStatus  `json:"status" enum:"active,succeeded,failed,timed_out,lost,cancelled,skipped,missed"`
	ScheduledAt time.Time  `json:"scheduled_at" doc:"The scheduled time, or the first of several skipped or missed ones."`
	Manual      bool       `json:"manual,omitempty" doc:"The run was started on request."`
	StartedAt   *time.Time `json:"started_at,omitempty"`
	EndedAt     *time.Time `json:"ended_at,omitempty"`
	Attempts    int        `json:"attempts,omitempty"`
	Node        NodeName   `json:"node,omitempty" doc:"Node of the last attempt."`
	Exit        string     `json:"exit,omitempty" doc:"Exit status or signal of a failed run."`
	Skipped     int        `json:"skipped,omitempty" doc:"Number of consecutive times that were skipped."`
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
	Blocked     string     `json:"blocked,omitempty" doc:"Why no runs are being scheduled, such as clocks that disagree."`
	Runs        []Run      `json:"runs,omitempty" doc:"The active run and the last 50 records, newest first. Omitted in lists."`
}

// ScheduleAction is an operation on a schedule.
type ScheduleAction string

// The operations on a schedule.
const (
	// ScheduleRun begins a run now, even if the schedule is paused. It fails while a run is active.
	ScheduleRun ScheduleAction = "run"
	// SchedulePause stops scheduling and drops a queued run. An active run continues.
	SchedulePause ScheduleAction = "pause"
	// ScheduleResume continues from now, without making up for the pause.
	ScheduleResume ScheduleAction = "resume"
	// ScheduleReset continues from now after clocks were ahead. Times that ran early run again.
	ScheduleReset ScheduleAction = "reset"
)
