// Command task-scheduler runs one-time and repeating tasks across a cluster and retries those that
// fail. Tasks survive the loss of an executor, the scheduler or a node.
//
//	go run ./examples/task-scheduler       run a demo in one process, with a node failure
//	go run ./examples/task-scheduler dev   start three nodes; then, in another terminal:
//
//	go run ./examples/task-scheduler names call scheduler scheduler.schedule '{"Name": "backup", "Every": 5000000000}'
//	go run ./examples/task-scheduler names call scheduler scheduler.get_task 1
//	go run ./examples/task-scheduler names call scheduler scheduler.get_stats
//
// To deploy it, run "task-scheduler start --config n1.yaml" on each host.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/examples/here"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

const executors = 6

func main() {
	supnode.Guard() // before anything else
	work := func(r Run) error {
		time.Sleep(10 * time.Millisecond) // simulated work
		if r.Name == "broken" {
			return errors.New("simulated failure")
		}
		return nil
	}
	if len(os.Args) > 1 {
		behaviors := actor.NewRegistry()
		behaviors.Register(taskScheduler(), executor(work))
		supnode.MainWith(supnode.Program{Behaviors: behaviors, Beside: Start})
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := demo(ctx, os.Stdout, work); err != nil {
		log.Fatal(err)
	}
}

// keepRestarting delays restarts in a crash loop instead of stopping the supervisor.
var keepRestarting = &supervisor.Intensity{MaxRestarts: 10, Within: supervisor.Of(time.Minute), Exceeded: supervisor.ExceededWait}

// Start starts the scheduler if it is not running.
func Start(ctx context.Context, n *node.Node) error {
	_, err := supervisor.Ensure(ctx, n, supervisor.Options{Name: "scheduler", Intensity: keepRestarting, Children: []supervisor.ChildSpec{
		{ID: "main", Behavior: "task-scheduler", Args: supervisor.Args(Args{Executors: executors}), Names: []string{"scheduler"}},
	}})
	return err
}

// Scheduler returns the scheduler's ref.
func Scheduler(n *node.Node) actor.Ref { return n.Ref("scheduler", "main") }

// demo schedules tasks, kills the scheduler's node halfway and waits for the one-time tasks.
func demo(ctx context.Context, out io.Writer, work func(Run) error) (err error) {
	var mu sync.Mutex // guards out
	printf := func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintf(out, format+"\n", args...)
	}
	nodes, stop, err := here.Start(ctx, taskScheduler(), executor(func(r Run) error {
		err := work(r)
		switch {
		case r.Every > 0:
		case err != nil:
			printf("  %s: %v", r.Name, err)
		case r.Again:
			printf("  %s: done (possibly a repeat)", r.Name)
		default:
			printf("  %s: done", r.Name)
		}
		return err
	}))
	if err != nil {
		return err
	}
	defer func() {
		if e := stop(); err == nil {
			err = e
		}
	}()
	if err := Start(ctx, nodes[0]); err != nil {
		return err
	}
	tasks := []Task{{Name: "heartbeat", Every: 20 * time.Millisecond}, {Name: "broken"}}
	for i := range 30 {
		tasks = append(tasks, Task{Name: fmt.Sprintf("picture-%d", i+1)})
	}
	at := nodes[1]
	for i, t := range tasks {
		if i == len(tasks)/2 {
			printf("killing n1, which runs the scheduler and two executors")
			if err := nodes[0].Close(); err != nil {
				return err
			}
		}
		if _, err := Schedule.Call(ctx, Scheduler(at), t); err != nil {
			return err
		}
	}
	for {
		r, err := GetStats.Call(ctx, Scheduler(at), struct{}{})
		switch {
		case err != nil:
			return err
		case r.Pending+r.Running == 1: // only the heartbeat is left
			printf("all done, by node: %+v", r.Nodes)
			return nil
		}
		time.Sleep(5 * time.Millisecond)
	}
}
