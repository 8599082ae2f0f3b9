package main

import (
	"context"
	"fmt"
	"time"

	"github.com/supnode/supnode/bench/actors"
	"github.com/supnode/supnode/bench/report"
)

const (
	keepers   = 10_000
	keptBytes = 4 << 10
	keepEvery = 10 * time.Second
	keepFor   = 20 * time.Second // how long it is looked at
)

// keeps measures what checkpoints cost the leader.
func (p *play) keeps(ctx context.Context) error {
	b := p.bench
	b.say("S60: checkpoints")
	follower, leader, err := p.follower(ctx)
	if err != nil {
		return err
	}
	pool := p.pool(keepers, -1)
	if err := p.fill(ctx, pool); err != nil {
		return err
	}
	if err := p.Keep(ctx, follower, actors.Keep{Pool: pool, Bytes: keptBytes, Every: keepEvery}); err != nil {
		return err
	}
	if err := rests(ctx, 2*keepEvery); err != nil { // until all take turns
		return err
	}
	began, kept := time.Now(), p.Kept(pool)
	before, err := p.CPU(leader)
	if err != nil {
		return err
	}
	if err := rests(ctx, keepFor); err != nil {
		return err
	}
	used, err := p.CPU(leader)
	if err != nil {
		return err
	}
	took := time.Since(began)
	cores := float64(used-before) / float64(took)
	f := report.Figure{What: fmt.Sprintf("S60 %d children keep 4 KiB each every %v", keepers, keepEvery), PerSecond: float64(p.Kept(pool)-kept) / took.Seconds()}
	b.goal(f, cores, "≤", 0.2, "cores of the leader")
	return nil
}
