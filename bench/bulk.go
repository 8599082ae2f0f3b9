package main

import (
	"context"
	"syscall"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

const (
	bulkSize   = 100_000
	bystanders = 30
)

// bulk returns an experiment that checks that bulk operations disturb neither other children nor
// any lease.
func (b *bench) bulk(cores int, m bulkMetrics) runFunc {
	operate := func(c *actorCluster, ctx context.Context) error {
		return c.countDisturbances(ctx, m.disturbed, noNode, func() error { return c.bulkOperations(ctx, m) })
	}
	kill := func(took *metric, victim role) func(*actorCluster, context.Context) error {
		return func(c *actorCluster, ctx context.Context) error {
			pool, node := c.newPool(bulkSize, noNode), c.server(victim)
			pool.Local = true
			return c.countDisturbances(ctx, m.disturbed, node, func() error {
				if _, err := c.StartPool(ctx, node, pool); err != nil {
					return err
				}
				return c.signal(ctx, took, pool, node, syscall.SIGKILL)
			})
		}
	}
	return b.withActors(cores, operate, kill(m.followerKill, follower), kill(m.leaderKill, leader))
}

func (c *actorCluster) bulkOperations(ctx context.Context, m bulkMetrics) error {
	pool := c.newPool(bulkSize, noNode)
	pool.Together = true
	took, err := c.StartPool(ctx, c.leader, pool)
	if err != nil {
		return err
	}
	c.time(m.start, took)
	if took, err = c.Stop(ctx, c.leader, pool); err != nil {
		return err
	}
	c.time(m.stop, took)
	pool = c.newPool(fsm.MaxChanges, noNode)
	if err := c.start(ctx, pool); err != nil {
		return err
	}
	return c.Profile(ctx, "bulk-change", serversExcept(noNode), func() error {
		took, err := c.Change(ctx, c.leader, pool)
		if err == nil {
			c.time(m.change, took)
		}
		return err
	})
}

// countDisturbances counts the lapsed leases, elections and restarts of bystanders during f, apart
// from those that the loss of victim requires.
func (c *actorCluster) countDisturbances(ctx context.Context, m *metric, victim int, f func() error) error {
	others := c.newPool(bystanders, noNode)
	others.First = bulkSize
	if err := c.start(ctx, others); err != nil {
		return err
	}
	before, err := c.leases(ctx, serversExcept(victim))
	if err != nil {
		return err
	}
	began := history.Now()
	if err := f(); err != nil {
		return err
	}
	after, err := c.leases(ctx, serversExcept(victim))
	if err != nil {
		return err
	}
	c.count(m, after.Lapses-before.Lapses+c.Restarts(others, began, victim))
	if victim != c.leader {
		c.count(m, int(after.Term-before.Term))
	}
	return nil
}
