package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"syscall"
	"time"
)

const largePools = 100

// largeCluster is an actorCluster with many agents.
type largeCluster struct {
	*actorCluster
	agents []int // the live agent processes
}

// largeCluster measures G8 and G11.
func (c *actorCluster) largeCluster(ctx context.Context) error {
	l, third := &largeCluster{actorCluster: c}, (c.bench.agents-1)/3
	for _, n := range []int{1, third, third, c.bench.agents - 1 - 2*third} {
		process, err := c.StartAgents(ctx, n)
		if err != nil {
			return err
		}
		l.agents = append(l.agents, process)
	}
	c.count(largeAgents, c.bench.agents)
	c.count(largeActors, c.bench.actors/largePools*largePools)
	survivors, lapses := l.agents[2:], map[int]int{}
	for _, phase := range []struct {
		name   string
		lapses *metric
		run    func(context.Context) error
	}{
		{"start", largeOtherLapses, l.startActors},
		{"idle", largeOtherLapses, l.idle},
		{"kill-leader", largeLeaderLapses, l.killLeader},
		{"restart-server", largeOtherLapses, l.restartServer},
		{"kill-agent", largeOtherLapses, func(ctx context.Context) error { return l.killAgents(ctx, largeLoseOne) }},
		{"kill-third", largeOtherLapses, func(ctx context.Context) error { return l.killAgents(ctx, largeLoseThird) }},
	} {
		log.Print("large cluster: ", phase.name)
		profiled := serversExcept(noNode)
		if phase.name == "kill-leader" || phase.name == "restart-server" {
			profiled = serversExcept(c.leader)
		}
		err := c.Profile(ctx, "G11-"+phase.name, append(profiled, survivors[0]), func() error { return phase.run(ctx) })
		if err != nil {
			return fmt.Errorf("%s: %w", phase.name, err)
		}
		for _, i := range l.agents {
			lease, err := c.Lease(ctx, i)
			if err != nil {
				return err
			}
			if lease.Lapses > lapses[i] {
				log.Printf("%d leases were lost", lease.Lapses-lapses[i])
			}
			c.count(phase.lapses, lease.Lapses-lapses[i])
			lapses[i] = lease.Lapses
		}
	}
	total, err := c.leases(ctx, survivors)
	c.time(largeMargin, total.Margin)
	return err
}

func (l *largeCluster) startActors(ctx context.Context) (err error) {
	began := time.Now()
	for range largePools {
		pool := l.newPool(l.bench.actors/largePools, noNode)
		pool.OnAgents = true
		if err := l.start(ctx, pool); err != nil {
			return err
		}
	}
	l.time(largeStart, time.Since(began))
	l.leader, err = l.Leader(ctx)
	return err
}

func (l *largeCluster) idle(ctx context.Context) error {
	// The pause lets snapshots and garbage collection finish.
	return errors.Join(sleep(ctx, 5*time.Second), l.cpuShare(ctx, largeIdle, l.leader), l.resident(largeMemory, l.leader))
}

// killLeader waits long enough for the old leader's leases and the new leader's first ones to expire.
func (l *largeCluster) killLeader(ctx context.Context) error {
	return errors.Join(l.Signal(l.leader, syscall.SIGKILL), sleep(ctx, 3*l.bench.lease.TTL))
}

func (l *largeCluster) restartServer(ctx context.Context) error {
	took, err := l.Restart(ctx, l.leader)
	if err == nil {
		l.time(serverRestart, took)
	}
	return err
}

// killAgents kills the first agent process and waits until the others have started its actors.
func (l *largeCluster) killAgents(ctx context.Context, m *metric) error {
	want, err := l.AgentStarts(ctx, l.agents...)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := l.Signal(l.agents[0], syscall.SIGKILL); err != nil {
		return err
	}
	l.agents = l.agents[1:]
	for started := 0; started < want; {
		if err := sleep(ctx, 10*time.Millisecond); err != nil {
			return fmt.Errorf("%d actors have not restarted: %w", want-started, err)
		}
		if started, err = l.AgentStarts(ctx, l.agents...); err != nil {
			return err
		}
	}
	l.time(m, time.Since(began))
	return nil
}
