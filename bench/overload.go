package main

import (
	"context"
	"fmt"
	"log"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// overloadStep is the number of actors between two checks of the leases, which cost CPU time themselves.
const overloadStep = 5 * sup.MaxCount

// overload starts the actors of the large cluster until a lease is lost. It is meant to run under a CPU quota,
// which stands in for a slower machine.
func (c *actorCluster) overload(ctx context.Context) error {
	l, err := c.addAgents(ctx, c.bench.agents)
	if err != nil {
		return err
	}
	began := time.Now()
	for rest := c.bench.actors; rest > 0; rest -= overloadStep {
		log.Printf("%s: %d actors left", c.name, rest)
		if err := l.startKeepingLeases(ctx, min(rest, overloadStep)); err != nil {
			log.Printf("%s: %v", c.name, err)
			c.count(overloadRest, rest)
			return ctx.Err()
		}
	}
	c.count(overloadRest, 0)
	c.time(overloadStart, time.Since(began))
	return nil
}

// startKeepingLeases starts n actors, and returns an error if that costs a lease.
func (l *largeCluster) startKeepingLeases(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute) // a start cannot end once all agents have exited
	defer cancel()
	for ; n > 0; n -= sup.MaxCount {
		if err := l.startSet(ctx, l.leader, n); err != nil {
			return err
		}
	}
	leases, err := l.leases(ctx, append(serversExcept(noNode), l.agents...)) // fails if a lost lease has ended a process
	if err == nil && leases.Lapses > 0 {
		err = fmt.Errorf("%d leases were lost", leases.Lapses)
	}
	return err
}
