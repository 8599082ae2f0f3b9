package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/supnode/supnode/bench/actors"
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
	startChildren := func(ctx context.Context) error { return c.start(ctx, c.newPool(children, c.server(follower))) }
	var leases actors.Lease
	for _, phase := range []struct {
		name string
		run  func(context.Context) error
	}{{"start", startChildren}, {"freeze-leader", l.freezeLeader}, {"start-again", startChildren}} {
		err := c.Profile(ctx, "subscribers-"+phase.name, append(serversExcept(noNode), l.agents[agentProcesses]), func() error {
			return errors.Join(phase.run(ctx), sleep(ctx, 2*c.bench.lease.TTL))
		})
		if err == nil {
			leases, err = c.leases(ctx, l.agents)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", phase.name, err)
		}
		log.Printf("subscribers: after %s, %d leases lost; shortest lease left: %s", phase.name, leases.Lapses, leases.Margin.Round(time.Millisecond))
	}
	c.count(subscriberLapses, leases.Lapses)
	heard, err := c.FewestHeard(ctx, l.agents...)
	if err == nil {
		c.count(unheardEvents, 2*children-heard)
	}
	return err
}
