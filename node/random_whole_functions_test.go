package node

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// functions is the workload of a consumer and a scheduled function. Only a fault may abort their jobs, and no
// scheduled time may run twice.
type functions struct {
	*whole
	jobs, runs atomic.Int64 // the finished ones
	audited    atomic.Bool  // the nodes may close now
	begun      sync.Map     // the scheduled times, in Unix seconds
	saved      atomic.Int64 // a scheduled time whose checkpoint was acknowledged
}

const jobLength, runInterval = 700 * time.Millisecond, 2 * time.Second

func (w *whole) functions() workload {
	f := &functions{whole: w}
	return workload{
		name: "functions",
		behaviors: func(*process) []actor.Behavior {
			return []actor.Behavior{actor.Func("consumer", f.consume), actor.Func("report", f.report)}
		},
		start: func() {
			w.mustApply(sup.Spec{Name: "functions", Selector: sup.RoundRobin, Children: []sup.ChildSpec{
				{ID: "consumer", Behavior: "consumer"},
				{ID: "report", Behavior: "report", Schedule: &sup.Schedule{Every: sup.Of(runInterval)}},
			}})
		},
		use: func(ctx context.Context, _ *process) error { return f.awaitProgress(ctx) },
		audit: func(ctx context.Context, _ *Node) error {
			f.audited.Store(true)
			return f.awaitProgress(ctx)
		},
	}
}

func (f *functions) awaitProgress(ctx context.Context) error {
	jobs, runs := f.jobs.Load(), f.runs.Load()
	return awaitEffect(ctx, "a job and a run", func() bool { return f.jobs.Load() > jobs && f.runs.Load() > runs })
}

func (f *functions) work(ctx context.Context) (finished bool) {
	finished = poll.Sleep(ctx, jobLength)
	if !finished && f.faultless.Load() && !f.audited.Load() {
		f.fail("without any fault, a job of %s was aborted", actor.From(ctx).Self())
	}
	return finished
}

func (f *functions) consume(ctx context.Context, _ struct{}) error {
	for ctx.Err() == nil && f.work(actor.UntilKilled(ctx)) {
		f.jobs.Add(1)
		if ctx.Err() != nil {
			f.note("%s", jobOutlastedStop)
		}
	}
	return nil
}

func (f *functions) report(ctx context.Context, _ struct{}) error {
	c := actor.From(ctx)
	at := c.ScheduledAt().Unix()
	if _, twice := f.begun.LoadOrStore(at, true); twice {
		f.fail("the time %d runs twice", at)
	}
	var previous int64
	c.Restored(&previous)
	if saved := f.saved.Load(); previous < saved || previous >= at {
		f.fail("the run for %d has restored %d after %d was saved", at, previous, saved)
	}
	if !f.work(ctx) {
		return nil
	}
	if err := c.Checkpoint(at); err != nil {
		return err
	}
	f.saved.Store(at)
	f.runs.Add(1)
	return nil
}
