package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node"
	"github.com/supnode/supnode/supervisor"
)

// Pool submits tasks to workers round-robin. It is safe for concurrent use.
type Pool struct {
	node    *node.Node
	workers *supervisor.Handle
	next    atomic.Uint64
	count   int
}

// Start returns the pool, starting it if necessary.
func Start(ctx context.Context, n *node.Node, workers int) (*Pool, error) {
	o := supervisor.Options{
		Name: "pool", Selector: supervisor.RoundRobin,
		Intensity: &supervisor.Intensity{MaxRestarts: 10, Within: supervisor.Of(time.Minute), Exceeded: supervisor.ExceededWait},
		Children:  []supervisor.ChildSpec{{ID: "worker", Behavior: "pool-worker", Count: &workers}},
	}
	h, err := supervisor.Ensure(ctx, n, o)
	if err != nil {
		return nil, err
	}
	return &Pool{node: n, workers: h, count: workers}, nil
}

func (p *Pool) worker(i int) actor.Ref {
	return p.node.Ref(p.workers.Name(), supervisor.ChildID(fmt.Sprintf("worker.%d", i+1)))
}

// Do runs a task on the next worker. If that worker is lost during the call, Do repeats the task
// with Again set.
func (p *Pool) Do(ctx context.Context, t Task) (Result, error) {
	i := int((p.next.Add(1) - 1) % uint64(p.count))
	for {
		r, err := Process.Call(ctx, p.worker(i), t)
		if !errors.Is(err, actor.ErrOutcomeUnknown) {
			return r, err
		}
		t.Again = true
	}
}

// Stats summarizes a pool.
type Stats struct {
	Workers int
	ByNode  map[supervisor.NodeName]int
	Tally
}

// Stats collects the totals of all workers.
func (p *Pool) Stats(ctx context.Context) (Stats, error) {
	info, err := p.workers.Stats(ctx)
	if err != nil {
		return Stats{}, err
	}
	s := Stats{Workers: info.ChildCount, ByNode: info.ChildrenByNode}
	for i := range p.count {
		t, err := Count.Call(ctx, p.worker(i), struct{}{})
		if err != nil {
			return s, err
		}
		s.Done, s.Failed = s.Done+t.Done, s.Failed+t.Failed
	}
	return s, nil
}
