package main

import (
	"context"
	"errors"
)

// subscribers measures what it costs the leader of a large cluster when all agents follow the events.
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
	if err := errors.Join(measure(withoutSubscribers), c.Subscribe(ctx, l.agents...), measure(withSubscribers)); err != nil {
		return err
	}
	// Children start before and after a change of the leader. They are pinned to a server that keeps its lease.
	const children = 10
	startChildren := func() error { return c.start(ctx, c.newPool(children, c.server(follower))) }
	if err := errors.Join(startChildren(), l.freezeLeader(ctx), startChildren(), sleep(ctx, 3*c.bench.lease.TTL)); err != nil {
		return err
	}
	heard, err := c.FewestHeard(ctx, l.agents...)
	c.count(unheardEvents, 2*children-heard)
	leases, leaseErr := c.leases(ctx, l.agents)
	c.count(subscriberLapses, leases.Lapses)
	return errors.Join(err, leaseErr)
}
