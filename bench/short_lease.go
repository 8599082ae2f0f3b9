package main

import (
	"context"
	"errors"
	"log"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/jepsen-lite/history"
)

// shortLeases are the candidates, each with about the longest heartbeat_interval that L5 allows.
var shortLeases = []history.Timing{
	{TTL: 500 * time.Millisecond, H: 45 * time.Millisecond},
	{TTL: 600 * time.Millisecond, H: 70 * time.Millisecond},
	{TTL: 750 * time.Millisecond, H: 100 * time.Millisecond},
	{TTL: time.Second, H: 150 * time.Millisecond},
	{TTL: 1500 * time.Millisecond, H: 250 * time.Millisecond},
}

// leaseTrial is how long a candidate must lose no lease.
const leaseTrial = 10 * time.Minute

var errLeaseLost = errors.New("a lease was lost")

// shortestLease finds the first candidate that survives a busy machine, and measures its failover.
func (b *bench) shortestLease(ctx context.Context, v *version) (err error) {
	for _, lease := range shortLeases {
		trial := *b
		trial.lease = lease
		err = trial.withCommands("off", (*commandCluster).surviveLoad, (*commandCluster).silentFailovers)(ctx, v)
		if !errors.Is(err, errLeaseLost) {
			break
		}
	}
	return err
}

// surviveLoad runs commands for leaseTrial while all cores are busy and the disk keeps syncing.
func (s *commandCluster) surviveLoad(ctx context.Context) (err error) {
	if err := (supnodePeer{s}).Run(ctx, peerCommands, "exec "+sleepProgram+" 3600"); err != nil {
		return err
	}
	before, err := s.client.Members(ctx)
	if err != nil {
		return err
	}
	stop := startLoad(ctx, filepath.Join(s.Dir, "neighbor"))
	defer func() { err = errors.Join(err, stop()) }()
	for began := time.Now(); time.Since(began) < leaseTrial; {
		if err := sleep(ctx, 5*time.Second); err != nil {
			return err
		}
		now, err := s.client.Members(ctx)
		if err != nil {
			continue // there is no leader; a lost lease shows as a new incarnation afterwards
		}
		if !slices.EqualFunc(before, now, func(a, b cluster.Member) bool { return b.Status == "up" && a.Incarnation == b.Incarnation }) {
			log.Printf("lease_ttl %s lost a lease within %s", s.bench.lease.TTL, time.Since(began).Round(time.Second))
			return errLeaseLost
		}
	}
	if _, err := s.client.Members(ctx); err != nil {
		return err
	}
	s.time(shortestLease, s.bench.lease.TTL)
	return nil
}

// startLoad occupies every core, and rewrites and syncs 4 MiB of a file in a loop.
func startLoad(ctx context.Context, path string) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	var workers sync.WaitGroup
	for range runtime.NumCPU() {
		workers.Go(func() {
			for ctx.Err() == nil {
			}
		})
	}
	var err error
	workers.Go(func() {
		var f *os.File
		if f, err = os.Create(path); err != nil {
			return
		}
		defer f.Close()
		for block := make([]byte, 4<<20); err == nil && ctx.Err() == nil; {
			if _, err = f.WriteAt(block, 0); err == nil {
				err = f.Sync()
			}
		}
	})
	return func() error {
		cancel()
		workers.Wait()
		return err
	}
}

// silentFailovers kills nodes of a cluster without fast_failover, which is how it sees a lost host.
func (s *commandCluster) silentFailovers(ctx context.Context) (err error) {
	for i := 0; i < 5 && err == nil; i++ {
		err = errors.Join(s.failover(ctx, shortFollowerLost, follower, kill), s.failover(ctx, shortLeaderLost, leader, kill))
	}
	return err
}
