package main

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/supnode/supnode/bench/actors"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	overloadAgents = 300
	// Each replica set gets overloadStep times the CPU of the one before it.
	overloadStep, overloadSets = 0.9, 25
)

// overload starts replica sets under a falling CPU limit until a lease is lost. A fixed limit would tell
// two versions apart only on machines of one speed.
func (c *actorCluster) overload(ctx context.Context) error {
	l, err := c.addAgents(ctx, min(c.bench.agents, overloadAgents))
	if err != nil {
		return err
	}
	survived := 0.0
	for i, limit := 0, c.bench.cpu; i < overloadSets && l.survivesStart(ctx, limit); i++ {
		survived, limit = limit, limit*overloadStep
	}
	if survived == 0 {
		return errors.New("the first replica set failed; raise -cpu")
	}
	c.add(overloadLimit, 100*survived)
	return ctx.Err()
}

// survivesStart reports whether a replica set starts on the given number of cores without costing a lease.
func (l *largeCluster) survivesStart(ctx context.Context, cores float64) bool {
	ctx, cancel := context.WithTimeout(ctx, 15*l.bench.lease.TTL)
	defer cancel()
	began, release := time.Now(), l.Throttle(ctx, cores)
	err := l.startSet(ctx, l.leader, sup.MaxCount)
	release()
	var leases actors.Lease
	if err == nil {
		leases, err = l.leases(ctx, append(serversExcept(noNode), l.agents...)) // fails if a lost lease has ended a process
	}
	if err != nil {
		log.Printf("%s, %.2f cores: %v", l.name, cores, err)
		return false
	}
	log.Printf("%s, %.2f cores: %.1f s, %d leases lost, shortest lease left %.2f s",
		l.name, cores, time.Since(began).Seconds(), leases.Lapses, leases.Margin.Seconds())
	return leases.Lapses == 0
}
