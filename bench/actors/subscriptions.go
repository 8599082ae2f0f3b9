package actors

import (
	"context"
	"math"
	"sync/atomic"

	sup "github.com/supnode/supnode/supervisor"
)

// Subscribe makes the agents of some processes follow the events, as they do for a monitor.
func (c *Cluster) Subscribe(ctx context.Context, processes ...int) error {
	for _, i := range processes {
		if _, err := c.ask(ctx, i, request{Subscribe: true}); err != nil {
			return err
		}
	}
	return nil
}

// FewestHeard returns the number of started children that every subscriber in the processes has heard of.
func (c *Cluster) FewestHeard(ctx context.Context, processes ...int) (int, error) {
	fewest := math.MaxInt
	for _, i := range processes {
		a, err := c.ask(ctx, i, request{})
		if err != nil {
			return 0, err
		}
		fewest = min(fewest, a.Heard)
	}
	return fewest, nil
}

func (p *process) subscribe() {
	p.heard = make([]atomic.Int64, len(p.nodes))
	for i, n := range p.nodes {
		n.OnLifecycleEvent(func(e sup.Event) {
			if e.Type == sup.EventChildStarted {
				p.heard[i].Add(1)
			}
		})
	}
}

func (p *process) fewestHeard() int {
	fewest := math.MaxInt32
	for i := range p.heard {
		fewest = min(fewest, int(p.heard[i].Load()))
	}
	return fewest
}
