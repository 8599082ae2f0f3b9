// Command worker-pool spreads tasks over a cluster and keeps working when a node fails.
//
//	go run ./examples/worker-pool       run a demo in one process, with a node failure
//	go run ./examples/worker-pool dev   start three nodes; then, in another terminal:
//
//	go run ./examples/worker-pool children call pool worker.1 worker.process '{"ID": "task-1", "Payload": "some data"}'
//
// To deploy it, run "worker-pool start --config n1.yaml" on each host.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/supnode/supnode"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/examples/here"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

const workers = 6

func main() {
	supnode.Guard() // before anything else
	if len(os.Args) > 1 {
		behaviors := actor.NewRegistry()
		behaviors.Register(worker(toUpper))
		supnode.MainWith(supnode.Program{Behaviors: behaviors, Beside: func(ctx context.Context, n *node.Node) error {
			_, err := Start(ctx, n, workers)
			return err
		}})
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := demo(ctx, os.Stdout, 40); err != nil {
		log.Fatal(err)
	}
}

// toUpper stands in for real work.
func toUpper(t Task) (string, error) {
	if t.Payload == "" {
		return "", errors.New("the task has no payload")
	}
	return strings.ToUpper(t.Payload), nil
}

// demo submits tasks and kills a node halfway.
func demo(ctx context.Context, out io.Writer, tasks int) (err error) {
	nodes, stop, err := here.Start(ctx, worker(toUpper))
	if err != nil {
		return err
	}
	defer func() {
		if e := stop(); err == nil {
			err = e
		}
	}()
	logger := log.New(out, "", 0) // safe for the event goroutine too
	defer nodes[0].OnLifecycleEvent(func(e supervisor.Event) {
		switch e.Type {
		case supervisor.EventNodeFailureDetected:
			logger.Printf("  node %s failed; affected children: %v", e.Node, e.AffectedChildren)
		case supervisor.EventChildMigrated:
			logger.Printf("  %s moved from %s to %s", e.Child, e.FromNode, e.ToNode)
		}
	})()
	pool, err := Start(ctx, nodes[0], workers)
	if err != nil {
		return err
	}
	if err := pool.printStats(ctx, logger); err != nil {
		return err
	}
	for i := range tasks {
		if i == tasks/2 {
			logger.Print("killing n3")
			if err := nodes[2].Close(); err != nil {
				return err
			}
		}
		r, err := pool.Do(ctx, Task{ID: fmt.Sprintf("task-%d", i+1), Payload: "some data"})
		if err != nil {
			return err
		}
		logger.Printf("%-8s by %s on %s: %s", r.Task, r.Worker, r.Node, r.Text)
	}
	return pool.printStats(ctx, logger)
}

// printStats prints the placement and totals of the workers.
func (p *Pool) printStats(ctx context.Context, logger *log.Logger) error {
	s, err := p.Stats(ctx)
	if err == nil {
		logger.Printf("%d workers on %v: %d tasks done, %d failed", s.Workers, s.ByNode, s.Done, s.Failed)
	}
	return err
}
