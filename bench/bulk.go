package main

import (
	"context"
	"fmt"
	"runtime"
	"syscall"
	"time"

	"github.com/supnode/supnode/bench/actors"
	"github.com/supnode/supnode/bench/report"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

const (
	bulkSize   = 100_000 // children that are asked for at once, or lost at once
	bystanders = 30      // children beside them
)

// beside measures G13: what is asked at once, however large, goes unnoticed by other children and by every lease.
func (b *bench) beside(ctx context.Context) error {
	for _, speed := range []struct {
		what  string
		cores int
	}{{"", 0}, {", on half of the cores", max(1, runtime.NumCPU()/2)}} {
		for _, m := range []struct {
			what string
			size int
			f    func(*play, context.Context, actors.Pool) (took time.Duration, lost int, err error)
		}{
			{"a manifest of %d actors → all run", bulkSize, (*play).ask},
			{"another manifest, of which %d children differ → all run", fsm.MaxChanges, (*play).change},
			{"a stop of %d actors at once → all have ended", bulkSize, (*play).stop},
			{"kill -9 of a follower with %d actors → all back", bulkSize, (*play).loseFollower},
			{"kill -9 of the leader with %d actors → all back", bulkSize, (*play).loseLeader},
		} {
			what := fmt.Sprintf("G13 "+m.what+speed.what, m.size)
			b.say(what)
			err := b.playOn(ctx, speed.cores, func(p *play, ctx context.Context) error { return p.unnoticed(ctx, what, m.f) })
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// unnoticed has something happen to a pool of bulkSize beside a few others, and looks what these and the leases notice.
func (p *play) unnoticed(ctx context.Context, what string, f func(*play, context.Context, actors.Pool) (took time.Duration, lost int, err error)) error {
	b := p.bench
	others := p.pool(bystanders, -1)
	others.First = bulkSize
	if err := p.fill(ctx, others); err != nil {
		return err
	}
	leader, err := p.Leader(ctx)
	if err != nil {
		return err
	}
	before, err := p.leases(ctx, nobody)
	if err != nil {
		return err
	}
	began := history.Now()
	took, lost, err := f(p, ctx, p.pool(bulkSize, -1))
	if err != nil {
		return err
	}
	again := p.Since(others, began, lost)
	after, err := p.leases(ctx, lost)
	if err != nil {
		return err
	}
	noticed, longest := after.Lapses-before.Lapses+again, b.lease.H
	if lost == leader {
		longest += b.lease.Election()
	} else {
		noticed += int(after.Term - before.Term)
	}
	// A renewal is sent every H, and a leader that has nothing else to commit gathers renewals for H.
	waited := max(0, b.lease.TTL-2*b.lease.H-after.Margin)
	b.goal(report.Figure{What: what, Spread: report.Of([]time.Duration{took})}, waited.Seconds()*1000, "≤", longest.Seconds()*1000, "ms that a renewal waited")
	b.goal(report.Figure{What: fmt.Sprintf("   leases that lapsed, new leaders, and restarts among %d others", bystanders)}, float64(noticed), "≤", 0, "")
	return nil
}

// nobody is no node.
const nobody = -1

// ask starts the pool by one manifest.
func (p *play) ask(ctx context.Context, pool actors.Pool) (time.Duration, int, error) {
	leader, err := p.Leader(ctx)
	if err != nil {
		return 0, nobody, err
	}
	took, err := p.Fill(ctx, leader, pool)
	return took, nobody, err
}

// change gives another manifest to as much of the pool as one may change at once.
func (p *play) change(ctx context.Context, pool actors.Pool) (time.Duration, int, error) {
	pool.N = fsm.MaxChanges
	leader, err := p.Leader(ctx)
	if err == nil {
		_, err = p.Fill(ctx, leader, pool)
	}
	if err != nil {
		return 0, nobody, err
	}
	took, err := p.Change(ctx, leader, pool)
	return took, nobody, err
}

// stop stops the whole pool at once.
func (p *play) stop(ctx context.Context, pool actors.Pool) (time.Duration, int, error) {
	pool.Together = true
	leader, err := p.Leader(ctx)
	if err == nil {
		_, err = p.Fill(ctx, leader, pool)
	}
	if err != nil {
		return 0, nobody, err
	}
	took, err := p.Stop(ctx, leader, pool)
	return took, nobody, err
}

func (p *play) loseFollower(ctx context.Context, pool actors.Pool) (time.Duration, int, error) {
	follower, _, err := p.follower(ctx)
	if err != nil {
		return 0, nobody, err
	}
	return p.lose(ctx, follower, pool)
}

func (p *play) loseLeader(ctx context.Context, pool actors.Pool) (time.Duration, int, error) {
	leader, err := p.Leader(ctx)
	if err != nil {
		return 0, nobody, err
	}
	return p.lose(ctx, leader, pool)
}

// lose has a node run the whole pool, and kills it.
func (p *play) lose(ctx context.Context, node int, pool actors.Pool) (time.Duration, int, error) {
	pool.Local = true
	if _, err := p.Fill(ctx, node, pool); err != nil {
		return 0, nobody, err
	}
	hit := p.On(node, pool)
	if len(hit) < pool.N {
		return 0, nobody, fmt.Errorf("%d of %d children are on the node that is to be lost", len(hit), pool.N)
	}
	began := history.Now()
	if err := p.Signal(node, syscall.SIGKILL); err != nil {
		return 0, nobody, err
	}
	last, err := p.Back(ctx, hit, began)
	return last.Sub(began), node, err
}

// leases sums up how the leases of all nodes but one have fared: their lapses, the newest term and the least margin.
func (p *play) leases(ctx context.Context, but int) (all actors.Lease, err error) {
	all.Margin = p.bench.lease.TTL
	for node := range 3 {
		if node == but {
			continue
		}
		l, err := p.Lease(ctx, node)
		if err != nil {
			return all, err
		}
		all.Lapses += l.Lapses
		all.Term, all.Margin = max(all.Term, l.Term), min(all.Margin, l.Margin)
	}
	return all, nil
}
