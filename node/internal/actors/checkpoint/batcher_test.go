package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/lifetime"
	sup "github.com/supnode/supnode/supervisor"
)

func childKey(i int) sup.Key {
	return sup.Key{Supervisor: "pool", Child: sup.ChildID(fmt.Sprintf("w%d", i))}
}

// Checkpoints are batched when many children save them, except for a child that saves frequently.
func TestWhichCheckpointsAreDelayed(t *testing.T) {
	b, at := New(nil, nil), time.Now()
	for i := range minWriters {
		if b.shouldBatch(childKey(i), at) {
			t.Errorf("child %d was delayed although few children are saving", i)
		}
	}
	at = at.Add(window)
	if b.shouldBatch(childKey(0), at) {
		t.Error("a child that just saved was delayed")
	}
	if !b.shouldBatch(childKey(1000), at) {
		t.Error("a child was not batched although many are saving")
	}
	if b.shouldBatch(childKey(9000), at.Add(3*window)) {
		t.Error("a child was delayed long after the burst")
	}
}

// Checkpoints of many children are sent promptly in batches, and each child gets its own result.
func TestCheckpointsAreBatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		went, odd := make(chan int, 100), errors.New("odd")
		b := New(nil, func(_ context.Context, all []fsm.Checkpoint) []error {
			errs := make([]error, len(all))
			for i, c := range all {
				if c.Seq%2 == 1 {
					errs[i] = odd
				}
			}
			went <- len(all)
			return errs
		})
		go b.Run(ctx)
		began := time.Now()
		for i := range 3 * maxBatch / 2 {
			go func() {
				k := write{checkpoint: fsm.Checkpoint{Key: childKey(i), Seq: uint64(i)}, done: make(chan error, 1)}
				b.waiting <- k
				if err := <-k.done; (err == odd) != (i%2 == 1) {
					t.Errorf("checkpoint %d: %v", i, err)
				}
			}()
		}
		if b := <-went; b != maxBatch || time.Since(began) != 0 {
			t.Errorf("%d sent after %s; want a full batch immediately", b, time.Since(began))
		}
		if b := <-went; b != maxBatch/2 || time.Since(began) != maxDelay {
			t.Errorf("%d sent after %s; want the rest, after %s", b, time.Since(began), maxDelay)
		}
		cancel()
	})
}

func TestOverlappingWritesShareCommitsWithoutDelay(t *testing.T) {
	const writers, roundTrip = 40, 5 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		var commits atomic.Int32
		var committed sync.Map
		b := New(lifetime.New("n1", hclog.NewNullLogger()), func(_ context.Context, all []fsm.Checkpoint) []error {
			commits.Add(1)
			time.Sleep(roundTrip)
			for _, c := range all {
				committed.Store(c.Key, true)
			}
			return make([]error, len(all))
		})
		go b.Run(t.Context())
		var saves sync.WaitGroup
		began := time.Now()
		for i := range writers {
			saves.Go(func() {
				err := b.Save(t.Context(), fsm.Checkpoint{Key: childKey(i), Inc: sup.Incarnation{Gen: 1, Index: 1}})
				if _, ok := committed.Load(childKey(i)); err != nil || !ok {
					t.Errorf("Save(%s) = %v, and its commit has ended: %t; want nil after the commit", childKey(i), err, ok)
				}
			})
			synctest.Wait()
		}
		saves.Wait()
		// One write goes alone, the next ones take the free slots, and all others share the batch after those.
		if got, took := commits.Load(), time.Since(began); got != maxCommits+2 || took != 2*roundTrip {
			t.Errorf("%d writes took %d commits and %s, want %d and %s", writers, got, took, maxCommits+2, 2*roundTrip)
		}
	})
}

func TestSlowLeaderGetsFewerBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var commits atomic.Int32
		b := New(nil, func(ctx context.Context, all []fsm.Checkpoint) []error {
			commits.Add(1)
			poll.Sleep(ctx, maxDelay)
			return make([]error, len(all))
		})
		go b.Run(t.Context())
		const periods, writesPerPeriod = 20, 7
		for range periods * writesPerPeriod {
			b.waiting <- write{done: make(chan error, 1)}
			time.Sleep(maxDelay / writesPerPeriod)
		}
		if got := commits.Load(); got > periods/2 {
			t.Errorf("got %d commits in %d delays, want at most %d, because each takes a delay too", got, periods, periods/2)
		}
	})
}

func TestAwaitedWriteDoesNotWaitForAnotherBatch(t *testing.T) {
	const roundTrip = time.Second
	synctest.Test(t, func(t *testing.T) {
		b := New(nil, func(ctx context.Context, all []fsm.Checkpoint) []error {
			poll.Sleep(ctx, roundTrip)
			return make([]error, len(all))
		})
		go b.Run(t.Context())
		b.waiting <- write{done: make(chan error, 1)}
		time.Sleep(2 * maxDelay) // its commit is in progress
		began, awaited := time.Now(), write{done: make(chan error, 1), awaited: true}
		b.waiting <- awaited
		<-awaited.done
		if took := time.Since(began); took != roundTrip {
			t.Errorf("the write took %s, want one round trip of %s", took, roundTrip)
		}
	})
}
