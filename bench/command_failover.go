package main

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

func (s *commandCluster) fastFailovers(ctx context.Context) (err error) {
	for i := 0; i < 3 && err == nil; i++ {
		err = errors.Join(
			s.failover(ctx, commandFollowerKill, follower, kill),
			s.failover(ctx, commandLeaderKill, leader, kill),
			s.failover(ctx, commandLeave, follower, terminate))
	}
	return err
}

func (s *commandCluster) leaseFailovers(ctx context.Context) error {
	return errors.Join(s.failover(ctx, commandFollowerLease, follower, kill), s.failover(ctx, commandLeaderLease, leader, kill))
}

// fault ends a node's process.
type fault func(context.Context, *cluster.Node) error

func kill(_ context.Context, n *cluster.Node) error { return n.Kill() }

func terminate(ctx context.Context, n *cluster.Node) error {
	if err := n.Term(); err != nil {
		return err
	}
	status, err := n.Wait(ctx)
	if err == nil && status != 0 {
		err = fmt.Errorf("%s exited with status %d after SIGTERM", n.Name, status)
	}
	return err
}

// failover measures the time from a fault until the node's commands run elsewhere, and then
// restarts the node.
func (s *commandCluster) failover(ctx context.Context, m *metric, r role, inject fault) error {
	leaderName, victim, err := s.roles(ctx)
	if err != nil {
		return err
	}
	if r == leader {
		victim = leaderName
	}
	p, lives, err := s.startPool(ctx, commands, "round_robin")
	if err != nil {
		return err
	}
	affected := newest(lives)
	maps.DeleteFunc(affected, func(_ history.Key, l history.Life) bool { return l.Node != victim })
	if len(affected) == 0 {
		return fmt.Errorf("%s runs none of the %d commands", victim, commands)
	}
	if err := errors.Join(sleepRandom(ctx, s.bench.lease.H), p.drain()); err != nil {
		return err
	}
	began := history.Now()
	if err := inject(ctx, s.Node(victim)); err != nil {
		return err
	}
	lives, err = p.until(len(affected), 2*s.bench.lease.Takeover(), func(lives []history.Life) error {
		return allStarted(commands, newest(lives), affected)
	})
	if err != nil {
		return err
	}
	current, last, disturbed := newest(lives), began, 0
	for _, l := range lives {
		old, isAffected := affected[l.Key]
		switch {
		case isAffected && l.Incarnation == old.Incarnation && l.Stop != "":
			s.time(commandDowntime, current[l.Key].Start.Sub(l.Last()))
		case isAffected:
			last = max(last, l.Start)
		case l.Start > began:
			disturbed++
		}
	}
	s.time(m, last.Sub(began))
	s.count(commandsDisturbed, disturbed)
	if err := errors.Join(p.stop(ctx), s.Node(victim).Start()); err != nil {
		return err
	}
	return s.Ready(ctx)
}
