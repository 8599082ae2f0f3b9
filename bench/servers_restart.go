package main

import (
	"context"
	"errors"
	"syscall"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// restartAgents is the size of the cluster in the experiments that restart a server.
const restartAgents = 1000

// measureColdCrash kills the leader as soon as both followers have restarted, when they hold few streams.
func (b *bench) measureColdCrash(ctx context.Context, v *version) error {
	return b.withGenerator(ctx, v, v, restartAgents, func(l *loadedCluster, ctx context.Context) error {
		l.rows = serversCold
		return l.run(ctx, l.settle, l.restartFollowers, l.killLeader)
	})
}

func (l *loadedCluster) restartFollowers(ctx context.Context) error {
	for _, node := range serversExcept(l.leader) {
		if _, err := l.killAndRestart(ctx, node); err != nil {
			return err
		}
	}
	return nil
}

// upgradeServers restarts the servers with the binary of v, unless they run it already.
func (l *loadedCluster) upgradeServers(ctx context.Context, v *version) error {
	if l.version == v {
		return nil
	}
	l.version = v
	l.SetProgram(v.actorNode)
	for _, node := range serversExcept(noNode) {
		if _, err := l.killAndRestart(ctx, node); err != nil {
			return err
		}
	}
	return nil
}

func (l *loadedCluster) killAndRestart(ctx context.Context, node int) (time.Duration, error) {
	if err := l.Signal(node, syscall.SIGKILL); err != nil {
		return 0, err
	}
	return l.Restart(ctx, node)
}

// measureRestart restarts a follower whose snapshot has all actors of the large cluster.
func (b *bench) measureRestart(ctx context.Context, v *version) error {
	return b.withGenerator(ctx, v, v, restartAgents, func(l *loadedCluster, ctx context.Context) (err error) {
		for rest := b.actors; rest > 0; rest -= sup.MaxCount {
			if err := l.startSet(ctx, l.leader, rest); err != nil {
				return err
			}
		}
		if err := l.awaitSnapshots(ctx); err != nil {
			return err
		}
		for range 3 {
			took, err := l.killAndRestart(ctx, l.server(follower))
			if err := errors.Join(err, l.settle(ctx)); err != nil {
				return err
			}
			l.time(loadedRestart, took)
		}
		return nil
	})
}
