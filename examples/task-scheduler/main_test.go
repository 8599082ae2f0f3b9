//go:build integration

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/actortest"
	"github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/supnodetest"
)

func TestDemo(t *testing.T) {
	var out strings.Builder
	ctx, cancel := context.WithTimeout(t.Context(), 3*supnodetest.Patience) // the context limits each call
	defer cancel()
	err := demo(ctx, &out, func(r Run) error {
		if r.Name == "broken" {
			return errors.New("it never works")
		}
		return nil
	})
	if err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	for i := range 30 {
		if !strings.Contains(out.String(), fmt.Sprintf("  picture-%d: done", i+1)) {
			t.Errorf("picture-%d was not done:\n%s", i+1, &out)
		}
	}
}

// The scheduler's node is killed repeatedly. Every accepted task must run, and repeats must be marked.
func TestNoTaskIsLost(t *testing.T) {
	if testing.Short() {
		t.Skip("kills nodes repeatedly")
	}
	supnodetest.VirtualTime(t, func(t *testing.T) {
		var mu sync.Mutex // guards runs
		runs := map[int][]Run{}
		c := supnodetest.Start(t, 3, supnodetest.Behaviors(taskScheduler(), executor(func(r Run) error {
			mu.Lock()
			defer mu.Unlock()
			runs[r.ID] = append(runs[r.ID], r)
			return nil
		})))
		at := c.Leader()
		if err := Start(t.Context(), c.Node(at)); err != nil {
			t.Fatal(err)
		}
		if _, err := Schedule.Call(t.Context(), Scheduler(c.Node(at)), Task{Name: "heartbeat", Every: 5 * time.Millisecond}); err != nil {
			t.Fatal(err)
		}
		var accepted []int
		for i := range 150 {
			if i%50 == 25 {
				child, err := c.Node(at).Child(t.Context(), supervisor.Key{Supervisor: "scheduler", Child: "main"})
				if err != nil {
					t.Fatal(err)
				}
				lost := child.Node
				for _, n := range c.Names() {
					if n != lost {
						at = n
					}
				}
				c.Kill(lost)
				c.Wait("the scheduler on another node", func() bool {
					_, err := GetStats.Call(t.Context(), Scheduler(c.Node(at)), struct{}{})
					return err == nil
				})
				c.Join(lost)
			}
			within, cancel := context.WithTimeout(t.Context(), supnodetest.Patience)
			id, err := Schedule.Call(within, Scheduler(c.Node(at)), Task{Name: "job"})
			cancel()
			if err != nil && !errors.Is(err, actor.ErrOutcomeUnknown) {
				t.Fatal(err)
			}
			if err == nil {
				accepted = append(accepted, id)
			}
		}
		c.Wait("all tasks but the heartbeat are done", func() bool {
			r, err := GetStats.Call(t.Context(), Scheduler(c.Node(at)), struct{}{})
			return err == nil && r.Pending+r.Running == 1
		})
		mu.Lock()
		defer mu.Unlock()
		for _, id := range accepted {
			if len(runs[id]) == 0 {
				t.Errorf("task %d was accepted and never done", id)
			}
			for i, r := range runs[id] {
				if i > 0 && !r.Again {
					t.Errorf("task %d ran again without being marked as a repeat: %v", id, runs[id])
				}
			}
		}
		if len(runs[1]) < 10 {
			t.Errorf("the heartbeat came %d times", len(runs[1]))
		}
	})
}

func TestFailedTasksAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := actortest.Start(t, taskScheduler(), Args{Executors: 1})
		attempts := map[string]int{}
		a.Answer(func(s actortest.Sent) (any, error) {
			name := s.Value.(Run).Name
			if attempts[name]++; name == "broken" || attempts[name] == 1 {
				return Result{Failed: "disk full"}, nil
			}
			return Result{}, nil
		})
		for name, want := range map[string]string{"flaky": "completed 1 disk full", "broken": "failed 3 disk full"} {
			id, _ := actortest.Call(a, Schedule, Task{Name: name})
			time.Sleep(time.Minute)
			info, err := actortest.Call(a, GetTask, id)
			if got := fmt.Sprint(info.Status, " ", info.Failures, " ", info.LastError); got != want || err != nil {
				t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
			}
		}
		if _, err := actortest.Call(a, GetTask, 3); !errors.Is(err, ErrUnknownTask) {
			t.Errorf("unknown task: %v", err)
		}
	})
}

func TestFullSchedulerRejectsTasks(t *testing.T) {
	a := actortest.Start(t, taskScheduler(), Args{}) // without executors
	large := Task{Name: "large", Payload: strings.Repeat("x", 1000)}
	accepted := 0
	for ; accepted < 100; accepted++ {
		if _, err := actortest.Call(a, Schedule, large); err != nil {
			break
		}
	}
	if accepted < 40 || accepted == 100 {
		t.Errorf("%d tasks were accepted", accepted)
	}
	if was, err := actortest.Call(a, Cancel, 1); !was || err != nil {
		t.Errorf("cancel: %t %v", was, err)
	}
	if id, err := actortest.Call(a, Schedule, large); id != accepted+1 || err != nil {
		t.Errorf("after capacity was freed: task %d, %v", id, err)
	}
}

func TestPanicIsFailure(t *testing.T) {
	a := actortest.Start(t, executor(func(Run) error { panic("a fault") }))
	if r, err := actortest.Call(a, Execute, Run{}); r.Failed != "panic: a fault" || err != nil {
		t.Errorf("%+v %v", r, err)
	}
}
