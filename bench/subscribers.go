package main

import (
	"context"
	"errors"
)

// subscribers measures what the reads of agents cost the leader of a large cluster. The agents of one process
// follow the events, which is about as many as one server admits.
func (c *actorCluster) subscribers(ctx context.Context) error {
	l, err := c.addAgents(ctx, c.bench.agents)
	if err != nil {
		return err
	}
	if c.leader, err = c.Leader(ctx); err != nil {
		return err
	}
	measure := func(m *metric) error {
		err := sleep(ctx, 3*c.bench.lease.TTL) // for the new connections
		for range 3 {
			err = errors.Join(err, c.cpuShare(ctx, m, c.leader))
		}
		return err
	}
	if err := errors.Join(measure(withoutSubscribers), c.Subscribe(ctx, l.agents[1]), measure(withSubscribers), l.freezeLeader(ctx)); err != nil {
		return err
	}
	leases, err := c.leases(ctx, l.agents)
	c.count(subscriberLapses, leases.Lapses)
	return err
}
