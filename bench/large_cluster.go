package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"syscall"
	"time"

	"github.com/supnode/supnode/bench/actors"
	sup "github.com/supnode/supnode/supervisor"
)

// agentProcesses host the agents, apart from one agent that has a process of its own.
const agentProcesses = 9

// largeCluster is an actorCluster with many agents.
type largeCluster struct {
	*actorCluster
	agents []int // the live agent processes
	names  []sup.NodeName
}

// largeCluster measures G8 and G11.
func (c *actorCluster) largeCluster(ctx context.Context) error {
	l, sizes := &largeCluster{actorCluster: c}, []int{1}
	for i := range agentProcesses {
		sizes = append(sizes, (c.bench.agents-1+i)/agentProcesses)
	}
	for _, n := range sizes {
		process, err := c.StartAgents(ctx, n)
		if err != nil {
			return err
		}
		l.agents = append(l.agents, process)
		for j := range n {
			l.names = append(l.names, actors.AgentName(process, j))
		}
	}
	c.count(largeAgents, c.bench.agents)
	c.count(largeActors, c.bench.actors/c.bench.agents*c.bench.agents)
	survivors, lapses := l.agents[1+agentProcesses/3:], map[int]int{}
	for _, phase := range []struct {
		name   string
		lapses *metric
		run    func(context.Context) error
	}{
		{"start", largeOtherLapses, l.startActors},
		{"idle", largeOtherLapses, l.idle},
		{"kill-leader", largeLeaderLapses, l.killLeader},
		{"restart-server", largeOtherLapses, l.restartServer},
		{"kill-agent", largeOtherLapses, func(ctx context.Context) error { return l.killAgents(ctx, largeLoseOne, 1) }},
		{"kill-third", largeOtherLapses, func(ctx context.Context) error { return l.killAgents(ctx, largeLoseThird, agentProcesses/3) }},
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
	for _, name := range l.names {
		pool := l.newPool(l.bench.actors/len(l.names), noNode)
		pool.OnAgents, pool.Pin = true, name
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

// killAgents kills the first n agent processes and waits until the others have started their actors.
func (l *largeCluster) killAgents(ctx context.Context, m *metric, n int) error {
	want, err := l.AgentStarts(ctx, l.agents...)
	if err != nil {
		return err
	}
	began := time.Now()
	for _, i := range l.agents[:n] {
		if err := l.Signal(i, syscall.SIGKILL); err != nil {
			return err
		}
	}
	l.agents = l.agents[n:]
	for started := 0; started < want; {
		if err := sleep(ctx, 25*time.Millisecond); err != nil {
			return fmt.Errorf("%d actors have not restarted: %w", want-started, err)
		}
		if started, err = l.AgentStarts(ctx, l.agents...); err != nil {
			return err
		}
	}
	l.time(m, time.Since(began))
	return nil
}
