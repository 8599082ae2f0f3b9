package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/supnode/supnode/bench/actors"
	sup "github.com/supnode/supnode/supervisor"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

const (
	maxActors = 130_000
	crashers  = 10 // children that crash in turn
	noNode    = -1
)

// role identifies a server by its offset from the initial leader.
type role int

const (
	leader role = iota
	follower
	otherFollower
)

// actorCluster is a cluster whose children are actors.
type actorCluster struct {
	*actors.Cluster
	*version
	bench  *bench
	leader int // the initial leader
	pools  int // number of pools created
}

// withActors returns an experiment that runs each step on a new cluster, limited to the given
// number of cores unless that is 0.
func (b *bench) withActors(cores int, steps ...func(*actorCluster, context.Context) error) runFunc {
	return func(ctx context.Context, v *version) error {
		for _, step := range steps {
			if err := b.withCluster(ctx, v, actors.Config{Cores: cores}, step); err != nil {
				return err
			}
		}
		return nil
	}
}

// withCluster runs a step on a new cluster. It completes cfg with the settings of the run.
func (b *bench) withCluster(ctx context.Context, v *version, cfg actors.Config, step func(*actorCluster, context.Context) error) (err error) {
	cfg.Program, cfg.Lease, cfg.Slots = v.actorNode, b.lease, maxActors
	if b.profiles != "" && cfg.Cores == 0 { // the limited run would overwrite the profiles
		cfg.Profiles = filepath.Join(b.profiles, v.name)
	}
	if cfg.Dir, err = os.MkdirTemp(b.dir, "actors-"); err != nil {
		return err
	}
	if !b.keep {
		defer os.RemoveAll(cfg.Dir)
	}
	c := &actorCluster{version: v, bench: b}
	if c.Cluster, err = actors.Start(ctx, cfg); err != nil {
		return err
	}
	if c.leader, err = c.Leader(ctx); err == nil {
		err = step(c, ctx)
	}
	return errors.Join(err, c.Close())
}

func (c *actorCluster) server(r role) int { return (c.leader + int(r)) % actors.Servers }

func serversExcept(node int) []int {
	return slices.DeleteFunc([]int{0, 1, 2}, func(i int) bool { return i == node })
}

// newPool describes a pool of n actors, pinned to a node unless pin is noNode.
func (c *actorCluster) newPool(n, pin int) actors.Pool {
	c.pools++
	pool := actors.Pool{Name: sup.Name(fmt.Sprintf("pool%d", c.pools)), N: n}
	if pin != noNode {
		pool.Pin = sup.NodeName(fmt.Sprintf("n%d", pin+1))
	}
	return pool
}

func (c *actorCluster) start(ctx context.Context, pool actors.Pool) error {
	_, err := c.StartPool(ctx, c.leader, pool)
	return err
}

// crashes measures the time from a crash on a follower to the next init.
func (c *actorCluster) crashes(ctx context.Context) error {
	pool := c.newPool(crashers, c.server(follower))
	if err := c.start(ctx, pool); err != nil {
		return err
	}
	for _, m := range []*metric{crash, crashIsolated} {
		for i := range 70 {
			if m == crashIsolated {
				if err := sleepRandom(ctx, isolation); err != nil {
					return err
				}
			}
			took, err := c.Crash(ctx, c.server(follower), pool, i%pool.N)
			if err != nil {
				return err
			}
			c.time(m, took)
		}
	}
	return nil
}

// startChildren measures StartChild calls in the leader's process.
func (c *actorCluster) startChildren(ctx context.Context) error {
	for _, load := range []struct {
		metric     *metric
		callers, n int
	}{{startRate, 1, 1000}, {startRate1k, 1000, 10_000}} {
		pool := c.newPool(0, noNode)
		if err := c.start(ctx, pool); err != nil {
			return err
		}
		pool.N = load.n
		err := c.Profile(ctx, fmt.Sprint("callers-", load.callers), serversExcept(noNode), func() error {
			_, took, err := c.Load(ctx, c.leader, pool, load.callers)
			if err == nil {
				c.add(load.metric, float64(pool.N)/took.Seconds())
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *actorCluster) manifests(ctx context.Context) error {
	for range 3 {
		pool := c.newPool(10_000, noNode)
		took, err := c.StartPool(ctx, c.leader, pool)
		if err != nil {
			return err
		}
		c.add(manifestRate, float64(pool.N)/took.Seconds())
	}
	return nil
}

// memory measures resident memory just after a bulk start, without forcing a garbage collection.
func (c *actorCluster) memory(ctx context.Context) error {
	return c.Profile(ctx, "start", serversExcept(noNode), func() error {
		node := c.server(follower)
		if err := errors.Join(c.start(ctx, c.newPool(100_000, noNode)), c.start(ctx, c.newPool(30_000, noNode)),
			c.resident(leaderMemory, c.leader), c.resident(followerMemory, node)); err != nil {
			return err
		}
		bytes, err := c.LiveHeap(ctx, node)
		if err == nil {
			c.add(followerHeap, float64(bytes>>20))
		}
		return err
	})
}

func (c *actorCluster) resident(m *metric, node int) error {
	bytes, err := c.Resident(node)
	if err == nil {
		c.add(m, float64(bytes>>20))
	}
	return err
}

// cpuShare records the percentage of one core that a node uses over the next five seconds.
func (c *actorCluster) cpuShare(ctx context.Context, m *metric, node int) error {
	began, before := time.Now(), c.CPU(node)
	err := sleep(ctx, 5*time.Second)
	c.add(m, 100*float64(c.CPU(node)-before)/float64(time.Since(began)))
	return err
}

// failover returns an experiment that spreads n actors over the servers and signals one server.
func (b *bench) failover(m *metric, n int, victim role, sig syscall.Signal) runFunc {
	return b.withActors(0, func(c *actorCluster, ctx context.Context) error {
		pool, node := c.newPool(n, noNode), c.server(victim)
		if err := errors.Join(c.start(ctx, pool), sleepRandom(ctx, b.lease.H)); err != nil {
			return err
		}
		err := c.Profile(ctx, fmt.Sprintf("%s-%d", m.goal, n), serversExcept(node), func() error {
			return c.signal(ctx, m, pool, node, sig)
		})
		if err != nil || sig != syscall.SIGSTOP {
			return err
		}
		if err := c.Signal(node, syscall.SIGCONT); err != nil {
			return err
		}
		found, err := c.Duplicates(ctx, node, pool, 2*time.Second)
		c.count(duplicates, found)
		return err
	})
}

// signal records the time from a signal until the node's actors have all started again.
func (c *actorCluster) signal(ctx context.Context, m *metric, pool actors.Pool, node int, sig syscall.Signal) error {
	affected := c.On(node, pool)
	if len(affected) == 0 || pool.Local && len(affected) < pool.N {
		return fmt.Errorf("only %d of %d actors are on the node to be signalled", len(affected), pool.N)
	}
	began := history.Now()
	if err := c.Signal(node, sig); err != nil {
		return err
	}
	last, err := c.AwaitStarts(ctx, affected, began)
	if err != nil {
		return err
	}
	c.time(m, last.Sub(began))
	if sig == syscall.SIGTERM {
		c.time(leaveDowntime, c.Downtimes(affected, began)...)
	}
	return nil
}

// leases returns the total lapses, latest term and smallest margin of the given processes.
func (c *actorCluster) leases(ctx context.Context, processes []int) (total actors.Lease, err error) {
	total.Margin = c.bench.lease.TTL
	for _, i := range processes {
		l, err := c.Lease(ctx, i)
		if err != nil {
			return total, err
		}
		total.Lapses += l.Lapses
		total.Term, total.Margin = max(total.Term, l.Term), min(total.Margin, l.Margin)
	}
	return total, nil
}
