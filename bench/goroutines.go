package main

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/supnode/supnode/bench/actors"
)

const (
	// guideLease is the lease that the Go guide advises.
	guideLease = 10 * time.Second
	// The search doubles the goroutines for each processor from the first number to the second.
	fewestGoroutines, mostGoroutines = 8, 128
	// waitingRequests is the number of goroutines behind the guide's bound, for each processor.
	waitingRequests = 1000
)

// goroutines finds the most computing goroutines for each processor that cost no lease.
func (b *bench) goroutines(ctx context.Context, v *version) error {
	trial := *b
	trial.lease.TTL = guideLease
	search := func(alone, frozen *metric, onAgents bool, from, to int) error {
		var mostAlone, mostFrozen int
		for n := from; n <= to; n *= 2 {
			var lapses busyLapses
			work := actors.Computation{PerProcessor: n, Bounded: n == waitingRequests}
			err := trial.withActors(0, func(c *actorCluster, ctx context.Context) (err error) {
				lapses, err = c.compute(ctx, work, onAgents)
				return err
			})(ctx, v)
			if err != nil {
				return err
			}
			if lapses.alone > 0 {
				break
			}
			if lapses.frozen == 0 && mostFrozen == mostAlone {
				mostFrozen = n
			}
			mostAlone = n
		}
		v.add(alone, float64(mostAlone))
		v.add(frozen, float64(mostFrozen))
		return nil
	}
	return errors.Join(
		search(busyServers, busyServersFrozen, false, fewestGoroutines, mostGoroutines),
		search(busyAgents, busyAgentsFrozen, true, 2*fewestGoroutines, mostGoroutines),
		search(boundedServers, boundedServersFrozen, false, waitingRequests, waitingRequests))
}

// busyLapses counts the lost leases under the load alone, and after the leader has frozen too.
type busyLapses struct{ alone, frozen int }

// compute runs the work on all servers, or on two new agents. The frozen leader's own lease does not count.
func (c *actorCluster) compute(ctx context.Context, work actors.Computation, onAgents bool) (lapses busyLapses, err error) {
	busy, watched := serversExcept(noNode), serversExcept(c.leader)
	if onAgents {
		busy = nil
		for range 2 {
			agent, err := c.StartAgents(ctx, 1)
			if err != nil {
				return lapses, err
			}
			busy, watched = append(busy, agent), append(watched, agent)
		}
	}
	work.For = 2 * guideLease
	phase := func(nodes []int, meanwhile func() error) (int, error) {
		err := errors.Join(c.Compute(ctx, work, busy...), sleep(ctx, time.Second), meanwhile(), sleep(ctx, work.For))
		leases, readErr := c.leases(ctx, nodes)
		return leases.Lapses, errors.Join(err, readErr)
	}
	lapses.alone, err = phase(append(watched, c.leader), func() error { return nil })
	if err != nil || lapses.alone > 0 {
		return lapses, err
	}
	leader, err := c.Leader(ctx) // the load may have caused an election
	if err != nil {
		return lapses, err
	}
	watched = append(serversExcept(leader), watched[actors.Servers-1:]...)
	lapses.frozen, err = phase(watched, func() error { return c.Signal(leader, syscall.SIGSTOP) })
	return lapses, errors.Join(err, c.Signal(leader, syscall.SIGCONT))
}
