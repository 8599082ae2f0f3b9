package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/supervisor"
)

const (
	runTimeout  = time.Minute
	maxAttempts = 3
	retryDelay  = 100 * time.Millisecond // doubles after each failure

	// The plan must fit in a checkpoint. New tasks may fill it up to maxPlan, counting taskGrowth
	// bytes per task for the fields that are set later.
	maxPlan    = actor.MaxCheckpoint * 9 / 10
	taskGrowth = 200
	maxError   = 100
)

// The errors of the scheduler.
var (
	ErrFull        = actor.RegisterError("scheduler.full", errors.New("too many unfinished tasks"))
	ErrUnknownTask = actor.RegisterError("scheduler.unknown_task", errors.New("unknown or expired task"))
)

// Args configures a scheduler.
type Args struct{ Executors int }

// plan is the scheduler's checkpoint.
type plan struct {
	Last     int               // newest task ID
	Open     map[int]*TaskInfo // pending and running
	Finished []TaskInfo        // oldest first; dropped when space is needed
	Nodes    map[string]Tally
}

type scheduler struct {
	plan
	executors   int
	idle        []actor.Ref
	cancelTimer func()
}

// report tells the scheduler that a run is over.
type report struct {
	ID       int
	Executor actor.Ref
	Result   *Result // nil if the executor did not reply
}

var (
	executorReady = actor.DefineCast[actor.Ref]("scheduler.executor_ready")
	taskDue       = actor.DefineCast[struct{}]("scheduler.task_due")
	runFinished   = actor.DefineCast[report]("scheduler.run_finished")
)

func taskScheduler() actor.Behavior {
	b := actor.New("task-scheduler", func(c *actor.Context, a Args) (*scheduler, error) {
		s := &scheduler{plan: plan{Open: map[int]*TaskInfo{}, Nodes: map[string]Tally{}}, cancelTimer: func() {}}
		c.Restored(&s.plan)
		for id, t := range s.Open { // results sent to the previous incarnation are lost
			t.ID, t.Status, t.AssignedTo = id, Pending, ""
		}
		c.Go(func(ctx context.Context) error { return startExecutors(ctx, c, a.Executors) })
		return s, nil
	})
	actor.OnCall(b, Schedule, func(c *actor.Context, s *scheduler, t Task) (int, error) {
		id := s.Last + 1
		s.Open[id] = &TaskInfo{ID: id, Task: t, Status: Pending, Due: time.Now()}
		free := maxPlan - jsonSize(s.Open) - taskGrowth*len(s.Open)
		if free < 0 {
			delete(s.Open, id)
			return 0, ErrFull
		}
		for len(s.Finished) > 0 && jsonSize(s.Finished) > free {
			s.Finished = s.Finished[1:]
		}
		s.Last = id
		return id, s.assign(c)
	})
	actor.OnCall(b, Cancel, func(c *actor.Context, s *scheduler, id int) (bool, error) {
		_, found := s.Open[id]
		delete(s.Open, id)
		return found, s.assign(c)
	})
	actor.OnCall(b, GetTask, func(_ *actor.Context, s *scheduler, id int) (TaskInfo, error) {
		for _, t := range s.tasks() {
			if t.ID == id {
				return t, nil
			}
		}
		return TaskInfo{}, ErrUnknownTask
	})
	actor.OnCall(b, ListTasks, func(_ *actor.Context, s *scheduler, _ struct{}) ([]TaskInfo, error) { return s.tasks(), nil })
	actor.OnCall(b, GetStats, func(_ *actor.Context, s *scheduler, _ struct{}) (Stats, error) {
		pending := len(s.pending())
		return Stats{s.Last, pending, len(s.Open) - pending, s.executors, maps.Clone(s.Nodes)}, nil
	})
	actor.OnCast(b, executorReady, func(c *actor.Context, s *scheduler, executor actor.Ref) error {
		s.idle = append(s.idle, executor)
		s.executors++
		return s.assign(c)
	})
	actor.OnCast(b, taskDue, func(c *actor.Context, s *scheduler, _ struct{}) error { return s.assign(c) })
	actor.OnCast(b, runFinished, func(c *actor.Context, s *scheduler, r report) error {
		s.idle = append(s.idle, r.Executor)
		if t := s.Open[r.ID]; t != nil { // otherwise it was canceled
			if t.Status, t.AssignedTo = Pending, ""; r.Result != nil {
				s.record(t, *r.Result)
			}
		}
		return s.assign(c)
	})
	return b
}

func jsonSize(v any) int {
	b, _ := json.Marshal(v) // plain data cannot fail
	return len(b)
}

// startExecutors starts the executors that are missing and announces all of them.
func startExecutors(ctx context.Context, c *actor.Context, count int) error {
	pool, err := supervisor.Ensure(ctx, c.Cluster(), supervisor.Options{
		Name: "executors", Strategy: supervisor.SimpleOneForOne, Selector: supervisor.RoundRobin, Intensity: keepRestarting,
		ChildTemplate: &supervisor.ChildSpec{Behavior: "task-executor"},
	})
	if err != nil {
		return err
	}
	for i := range count {
		executor, err := pool.GetOrStart(ctx, supervisor.ChildID(fmt.Sprint("executor-", i+1)))
		if err != nil {
			return err
		}
		c.After(0, executorReady.With(executor)) // unlike a cast, a timer waits for mailbox space
	}
	return nil
}

// tasks returns a copy of all tasks, ordered by ID.
func (p *plan) tasks() []TaskInfo {
	all := slices.Clone(p.Finished)
	for _, t := range p.Open {
		all = append(all, *t)
	}
	slices.SortFunc(all, func(a, b TaskInfo) int { return a.ID - b.ID })
	return all
}

// pending returns the tasks that are not running, earliest first.
func (p *plan) pending() []*TaskInfo {
	all := slices.SortedFunc(maps.Values(p.Open), func(a, b *TaskInfo) int { return cmp.Or(a.Due.Compare(b.Due), a.ID-b.ID) })
	return slices.DeleteFunc(all, func(t *TaskInfo) bool { return t.Status != Pending })
}

// record counts a result, then retries, repeats or finishes the task.
func (p *plan) record(t *TaskInfo, r Result) {
	tally, status := p.Nodes[r.Node], Completed
	if r.Failed == "" {
		tally.Done++
	} else {
		tally.Failed++
		t.Failures++
		status, t.LastError = Failed, r.Failed[:min(len(r.Failed), maxError)]
		for jsonSize(t.LastError) > maxError {
			t.LastError = t.LastError[:len(t.LastError)-1]
		}
	}
	p.Nodes[r.Node], t.Begun = tally, false
	switch {
	case status == Failed && t.Failures < maxAttempts:
		t.Due = time.Now().Add(retryDelay << (t.Failures - 1))
	case t.Task.Every > 0:
		t.Due, t.Failures = time.Now().Add(t.Task.Every), 0
	default:
		t.Status = status
		p.Finished = append(p.Finished, *t)
		delete(p.Open, t.ID)
	}
}

// assign gives due tasks to idle executors. It saves the plan before they start, so that the next
// incarnation knows which tasks may have run.
func (s *scheduler) assign(c *actor.Context) error {
	s.cancelTimer()
	var runs []Run
	pending := s.pending()
	for i, t := range pending[:min(len(pending), len(s.idle))] {
		if wait := time.Until(t.Due); wait > 0 {
			s.cancelTimer = c.After(wait, taskDue.With(struct{}{}))
			break
		}
		runs = append(runs, Run{Task: t.Task, ID: t.ID, Again: t.Begun})
		t.Status, t.AssignedTo, t.Begun = Running, s.idle[i].Key().Child, true
	}
	if err := c.Checkpoint(s.plan); err != nil {
		c.Stop(err) // restart from whatever was committed
		return err
	}
	for i, r := range runs {
		dispatch(c, s.idle[i], r)
	}
	s.idle = s.idle[len(runs):]
	return nil
}

// dispatch calls an executor in the background and reports the result to the scheduler.
func dispatch(c *actor.Context, executor actor.Ref, r Run) {
	c.Go(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, runTimeout)
		defer cancel()
		if result, err := Execute.Call(ctx, executor, r); err != nil {
			c.After(retryDelay, runFinished.With(report{r.ID, executor, nil}))
		} else {
			c.After(0, runFinished.With(report{r.ID, executor, &result}))
		}
		return nil
	})
}
