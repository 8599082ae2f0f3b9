package main

import (
	"context"
	"time"

	"github.com/supnode/supnode/bench/actors"
)

// checkpoints measures the leader's CPU use while 10,000 actors each save 4 KiB every ten seconds.
func (c *actorCluster) checkpoints(ctx context.Context) error {
	load := actors.Checkpoints{Pool: c.newPool(10_000, noNode), Bytes: 4 << 10, Every: 10 * time.Second}
	if err := c.start(ctx, load.Pool); err != nil {
		return err
	}
	if err := c.StartCheckpoints(ctx, c.server(follower), load); err != nil {
		return err
	}
	if err := sleep(ctx, load.Every); err != nil { // reach the steady state
		return err
	}
	began, before := time.Now(), c.CheckpointCount(load.Pool)
	err := c.cpuShare(ctx, checkpointCPU, c.leader)
	c.add(checkpointRate, float64(c.CheckpointCount(load.Pool)-before)/time.Since(began).Seconds())
	return err
}
