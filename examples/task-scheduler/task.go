package main

import (
	"fmt"
	"time"

	"github.com/supnode/supnode/actor"
)

// Task is a one-time or repeating piece of work.
type Task struct {
	Name    string
	Payload string        `json:",omitempty"`
	Every   time.Duration `json:",omitempty"` // 0 = once
}

// Status is the state of a scheduled task.
type Status string

// The values of Status. A repeating task returns to Pending after each run.
const (
	Pending   Status = "pending"
	Running   Status = "running"
	Completed Status = "completed"
	Failed    Status = "failed" // every attempt failed
)

// TaskInfo is a scheduled task and its progress.
type TaskInfo struct {
	ID         int
	Task       Task
	Status     Status
	Due        time.Time
	AssignedTo string `json:",omitempty"` // executor
	Begun      bool   `json:",omitempty"` // a run was assigned and its result is unknown
	Failures   int    `json:",omitempty"` // consecutive
	LastError  string `json:",omitempty"`
}

// Run asks an executor to run a task now.
type Run struct {
	Task
	ID int
	// Again means that an earlier run was interrupted and may have had an effect.
	Again bool `json:",omitempty"`
}

// Result is the outcome of a run.
type Result struct {
	Node   string
	Failed string `json:",omitempty"` // the error, if any
}

// Tally counts the runs on one node.
type Tally struct{ Done, Failed int }

// Stats summarizes a scheduler.
type Stats struct {
	Scheduled, Pending, Running, Executors int
	Nodes                                  map[string]Tally
}

// The messages of the scheduler and its executors.
var (
	Schedule  = actor.DefineCall[Task, int]("scheduler.schedule") // returns the ID once the task is durable
	Cancel    = actor.DefineCall[int, bool]("scheduler.cancel")   // does not interrupt a run
	GetTask   = actor.DefineCall[int, TaskInfo]("scheduler.get_task")
	ListTasks = actor.DefineCall[struct{}, []TaskInfo]("scheduler.list_tasks")
	GetStats  = actor.DefineCall[struct{}, Stats]("scheduler.get_stats")

	Execute = actor.DefineCall[Run, Result]("executor.execute")
)

// executor runs tasks with do. It reports a panic as a failure, so that one bad task does not crash
// every executor in turn.
func executor(do func(Run) error) actor.Behavior {
	b := actor.New("task-executor", func(*actor.Context, struct{}) (struct{}, error) { return struct{}{}, nil })
	actor.OnCall(b, Execute, func(c *actor.Context, _ struct{}, r Run) (res Result, _ error) {
		res.Node = c.Node()
		defer func() {
			if v := recover(); v != nil {
				res.Failed = fmt.Sprint("panic: ", v)
			}
		}()
		if err := do(r); err != nil {
			res.Failed = err.Error()
		}
		return res, nil
	})
	return b
}
