package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"syscall"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// agentProcesses host the agents, apart from one agent that has a process of its own.
const agentProcesses = 9

// largeCluster is an actorCluster with many agents.
type largeCluster struct {
	*actorCluster
	agents []int // the live agent processes
}

// largeCluster measures a cluster of many agents. If the last release fails after its agents have joined, that
// is a result and not an error.
func (b *bench) largeCluster(ctx context.Context, v *version) error {
	err := b.withActors(0, (*actorCluster).largePhases)(ctx, v)
	if err != nil && v == b.release && v.samples[largeAgents] != nil && !errors.Is(err, context.Canceled) {
		log.Printf("large cluster: %s did not finish: %v", v.name, err)
		return nil
	}
	return err
}

func (c *actorCluster) addAgents(ctx context.Context, agents int) (*largeCluster, error) {
	l, sizes := &largeCluster{actorCluster: c}, []int{1}
	for i := range agentProcesses {
		sizes = append(sizes, (agents-1+i)/agentProcesses)
	}
	for _, n := range sizes {
		process, err := c.StartAgents(ctx, n)
		if err != nil {
			return nil, err
		}
		l.agents = append(l.agents, process)
	}
	return l, nil
}

func (c *actorCluster) largePhases(ctx context.Context) (err error) {
	defer func() {
		if err != nil { // a process that exits after losing its leases cannot report them
			delete(c.samples, largeLeaderLapses)
			delete(c.samples, largeFreezeLapses)
			delete(c.samples, largeOtherLapses)
		}
	}()
	l, err := c.addAgents(ctx, c.bench.agents)
	if err != nil {
		return err
	}
	c.add(largeAgents, float64(c.bench.agents))
	c.add(largeActors, float64(c.bench.actors))
	survivor, lapses, margin := l.agents[agentProcesses], map[int]int{}, c.bench.lease.TTL
	for _, phase := range []struct {
		name   string
		lapses *metric
		run    func(context.Context) error
	}{
		{"start", largeOtherLapses, l.startActors},
		{"kill-leader", largeLeaderLapses, l.killLeader},
		{"restart-server", largeOtherLapses, l.restartServer},
		{"idle", largeOtherLapses, l.idle},
		{"freeze-leader", largeFreezeLapses, l.freezeLeader},
		{"kill-agent", largeOtherLapses, func(ctx context.Context) error { return l.killAgents(ctx, largeLoseOne, 1) }},
		{"kill-many-agents", largeOtherLapses, func(ctx context.Context) error { return l.killAgents(ctx, largeLoseThird, agentProcesses/3) }},
	} {
		log.Print("large cluster: ", phase.name)
		if phase.name != "restart-server" { // which restarts the killed leader
			if l.leader, err = l.Leader(ctx); err != nil {
				return err
			}
		}
		profiled := serversExcept(noNode)
		switch phase.name { // a killed process cannot finish its profile
		case "kill-leader", "restart-server":
			profiled = serversExcept(c.leader)
		}
		err := c.Profile(ctx, "large-"+phase.name, append(profiled, survivor), func() error { return phase.run(ctx) })
		if err != nil {
			return fmt.Errorf("%s: %w", phase.name, err)
		}
		for _, i := range l.agents {
			lease, err := c.Lease(ctx, i)
			if err != nil {
				return fmt.Errorf("%s: an agent process has exited; -keep preserves its log: %w", phase.name, err)
			}
			if lease.Lapses > lapses[i] {
				log.Printf("%d leases were lost", lease.Lapses-lapses[i])
			}
			c.count(phase.lapses, lease.Lapses-lapses[i])
			lapses[i], margin = lease.Lapses, min(margin, lease.Margin)
		}
		log.Print("large cluster: shortest lease left so far: ", margin.Round(time.Millisecond))
	}
	c.add(largeLeaseUsed, 100-100*margin.Seconds()/c.bench.lease.TTL.Seconds())
	return nil
}

// startActors starts all replica sets except the last.
func (l *largeCluster) startActors(ctx context.Context) error {
	servers := serversExcept(noNode)
	began, serverCPU, agentCPU := time.Now(), l.CPU(servers...), l.CPU(l.agents...)
	for rest := l.bench.actors - sup.MaxCount; rest > 0; rest -= sup.MaxCount {
		if err := l.startSet(ctx, l.leader, rest); err != nil {
			return err
		}
	}
	took := time.Since(began)
	if _, err := l.leases(ctx, l.agents); err != nil { // a start that has lost agents is not comparable
		return fmt.Errorf("an agent process has exited: %w", err)
	}
	l.time(largeStart, took)
	l.time(largeServerCPU, l.CPU(servers...)-serverCPU)
	l.time(largeAgentCPU, l.CPU(l.agents...)-agentCPU)
	return nil
}

// startSet starts a replica set of at most n actors through a server.
func (c *actorCluster) startSet(ctx context.Context, server, n int) error {
	pool := c.newPool(min(n, sup.MaxCount), noNode)
	pool.OnAgents = true
	_, err := c.StartPool(ctx, server, pool)
	return err
}

// awaitSnapshots waits for the periodic snapshot that follows a bulk start.
func (c *actorCluster) awaitSnapshots(ctx context.Context) (err error) {
	const settle = 70 * time.Second
	log.Printf("large cluster: waiting %s for snapshots", settle)
	if err := sleep(ctx, settle); err != nil {
		return err
	}
	c.leader, err = c.Leader(ctx)
	return err
}

func (l *largeCluster) idle(ctx context.Context) error {
	if err := l.awaitSnapshots(ctx); err != nil {
		return err
	}
	return errors.Join(l.cpuShare(ctx, largeIdle, l.leader), l.leaderMemory(), l.agentMemory(ctx))
}

func (l *largeCluster) leaderMemory() error {
	bytes, err := l.Resident(l.leader)
	if err == nil {
		l.add(largeMemory, float64(bytes>>10)/float64(l.bench.actors))
	}
	return err
}

// agentMemory includes the fixed costs of the agents and their process.
func (l *largeCluster) agentMemory(ctx context.Context) error {
	process := l.agents[agentProcesses]
	actors, err := l.AgentStarts(ctx, process)
	if err != nil {
		return err
	}
	bytes, err := l.Resident(process)
	l.add(largeAgentMemory, float64(bytes>>10)/float64(max(actors, 1)))
	return err
}

// killLeader kills the leader while the last replica set starts, so that agents must report their
// children in full. It then waits until the old leader's leases and the new leader's first ones
// would have expired.
func (l *largeCluster) killLeader(ctx context.Context) error {
	before, err := l.AgentStarts(ctx, l.agents...)
	if err != nil {
		return err
	}
	starting, done := context.WithCancel(ctx)
	set := make(chan error, 1)
	go func() {
		defer done()
		set <- l.startSet(ctx, l.server(follower), l.bench.actors)
	}()
	for started := before; started == before && err == nil && sleep(starting, 25*time.Millisecond) == nil; {
		started, err = l.AgentStarts(ctx, l.agents...)
	}
	if starting.Err() != nil {
		return cmp.Or(<-set, errors.New("the last start ended before the leader could be killed"))
	}
	return errors.Join(err, l.Signal(l.leader, syscall.SIGKILL), <-set, sleep(ctx, 3*l.bench.lease.TTL))
}

// freezeLeader simulates the loss of the leader's host, which closes no connections.
func (l *largeCluster) freezeLeader(ctx context.Context) error {
	return errors.Join(l.Signal(l.leader, syscall.SIGSTOP), sleep(ctx, 3*l.bench.lease.TTL),
		l.Signal(l.leader, syscall.SIGCONT), sleep(ctx, l.bench.lease.TTL))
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
