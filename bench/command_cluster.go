package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// sleepProgram is the command of children that need no journal.
const sleepProgram = "/bin/sleep"

// commandCluster is three supnode processes that run commands.
type commandCluster struct {
	*cluster.Cluster
	*version
	client *cluster.Client
	bench  *bench
	pools  int    // number of pools created
	bundle string // the digest that new pools run with, or ""
}

// withCommands returns an experiment that runs steps on a new cluster.
func (b *bench) withCommands(failover string, steps ...func(*commandCluster, context.Context) error) runFunc {
	return func(ctx context.Context, v *version) (err error) {
		dir, err := os.MkdirTemp(b.dir, "commands-")
		if err != nil {
			return err
		}
		allowed := []string{b.child}
		for _, program := range []string{sleepProgram, shell} {
			path, err := filepath.EvalSymlinks(program)
			if err != nil {
				return err
			}
			allowed = append(allowed, path)
		}
		c, err := cluster.New(cluster.Config{Binary: v.supnode, Dir: dir, Nodes: 3, Timing: b.lease, FastFailover: failover,
			Allow: allowed, Uploads: v == b.current, Keeper: v == b.current})
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, c.Close()) }()
		s := &commandCluster{Cluster: c, version: v, client: c.Client(), bench: b}
		defer s.client.Close()
		if err := c.Start(ctx); err != nil {
			return err
		}
		for _, step := range steps {
			if err := step(s, ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// roles names the leader and one of the followers.
func (s *commandCluster) roles(ctx context.Context) (leader, follower string, err error) {
	if leader, err = s.Leader(ctx); err != nil {
		return "", "", err
	}
	others := s.Others(leader)
	return leader, others[rand.IntN(len(others))], nil
}

// pool is a supervisor whose children keep journals.
type pool struct {
	*journals
	name  string
	size  int
	owner *commandCluster
}

// startPool starts a supervisor of n commands and waits for their start records.
func (s *commandCluster) startPool(ctx context.Context, n int, selector any) (p *pool, lives []history.Life, err error) {
	s.pools++
	p = &pool{name: fmt.Sprintf("pool%d", s.pools), size: n, owner: s}
	if p.journals, err = watch(filepath.Join(s.Dir, "journals", p.name)); err != nil {
		return nil, nil, err
	}
	var children []any
	command := map[string]any{"command": s.bench.child, "args": childArgs(p.dir)}
	if s.bundle != "" {
		command["bundle"] = s.bundle
	}
	for i := range n {
		children = append(children, map[string]any{"id": fmt.Sprintf("w%d", i+1), "behavior": "exec", "args": []any{command}})
	}
	manifest := map[string]any{"name": p.name, "strategy": "one_for_one", "selector": selector, "children": children,
		"restart_intensity": map[string]any{"max_restarts": 10_000, "within": "1s"}}
	if err := s.client.StartSupervisor(ctx, manifest, p.name); err != nil {
		return nil, nil, errors.Join(err, p.close())
	}
	lives, err = p.until(1, history.Boot, func(lives []history.Life) error { return allStarted(n, newest(lives), nil) })
	if err != nil {
		return nil, nil, errors.Join(err, p.close())
	}
	return p, lives, nil
}

// stop stops the supervisor.
func (p *pool) stop(ctx context.Context) error {
	return errors.Join(p.owner.client.StopSupervisor(ctx, p.name, "stop-"+p.name), p.close())
}

// newest is the newest incarnation of each child.
func newest(lives []history.Life) map[history.Key]history.Life {
	now := make(map[history.Key]history.Life)
	for _, l := range lives {
		if l.Incarnation >= now[l.Key].Incarnation {
			now[l.Key] = l
		}
	}
	return now
}

// allStarted returns an error unless n children run, each with a newer incarnation than in before.
func allStarted(n int, now, before map[history.Key]history.Life) error {
	if len(now) < n {
		return fmt.Errorf("%d of %d children have started", len(now), n)
	}
	missing := 0
	for k, was := range before {
		if l := now[k]; l.Incarnation <= was.Incarnation || l.Start == 0 {
			missing++
		}
	}
	if missing > 0 {
		return fmt.Errorf("%d of %d children are not back", missing, len(before))
	}
	for _, l := range now {
		if l.Start == 0 {
			return fmt.Errorf("%s has written nothing", l)
		}
	}
	return nil
}

// sleepRandom sleeps for up to d, so that faults hit every phase of periodic work.
func sleepRandom(ctx context.Context, d time.Duration) error { return sleep(ctx, rand.N(d)) }

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
