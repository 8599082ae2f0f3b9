package main

import "github.com/supnode/supnode/actor"

// Task is a unit of work.
type Task struct {
	ID, Payload string
	// Again means that an earlier attempt was interrupted and may have had an effect.
	Again bool `json:",omitempty"`
}

// Result is the outcome of a task.
type Result struct{ Task, Worker, Node, Text string }

// Tally counts a worker's tasks across restarts.
type Tally struct{ Done, Failed int }

// The messages of a worker.
var (
	Process = actor.DefineCall[Task, Result]("worker.process")
	Count   = actor.DefineCall[struct{}, Tally]("worker.count")
	Reset   = actor.DefineCast[struct{}]("worker.reset_stats")
)

// worker returns a behavior that processes tasks with do.
func worker(do func(Task) (string, error)) actor.Behavior {
	b := actor.New("pool-worker", func(c *actor.Context, _ struct{}) (*Tally, error) {
		t := &Tally{}
		c.Restored(t)
		return t, nil
	})
	actor.OnCall(b, Process, func(c *actor.Context, t *Tally, task Task) (Result, error) {
		text, err := do(task)
		if err != nil {
			t.Failed++
		} else {
			t.Done++
		}
		if err := c.Checkpoint(t); err != nil {
			c.Stop(err) // the result is still valid; restart from the last checkpoint
		}
		return Result{task.ID, c.Self().Key().Child, c.Node(), text}, err
	})
	actor.OnCall(b, Count, func(_ *actor.Context, t *Tally, _ struct{}) (Tally, error) { return *t, nil })
	actor.OnCast(b, Reset, func(c *actor.Context, t *Tally, _ struct{}) error {
		*t = Tally{}
		return c.Checkpoint(t)
	})
	return b
}
