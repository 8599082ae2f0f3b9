package replica

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/test/virtualtime"
)

func TestSnapshotPauseEndsOneLeaseAfterLeaderChange(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var changed atomic.Pointer[time.Time]
		p := &snapshotPause{ctx: t.Context(), changed: &changed, length: 3 * time.Second}
		wait := func(when string, want time.Duration) {
			t.Helper()
			began := time.Now()
			if err := p.wait(); err != nil || time.Since(began) != want {
				t.Errorf("%s: wait took %s and returned %v, want %s", when, time.Since(began), err, want)
			}
		}
		wait("no change", 0)
		for range maxPauses {
			changed.Store(new(time.Now().Add(-time.Second)))
			wait("recent change", 2*time.Second)
			wait("old change", 0)
		}
		changed.Store(new(time.Now()))
		wait("too many changes", 0)
	})
}

func TestF3SnapshotIsPacedUnlessItRepairs(t *testing.T) {
	t.Parallel()
	r := startSingle(t)
	var paced atomic.Int64
	r.pace = func(n int) { paced.Add(int64(n)) }
	for _, repair := range []bool{false, true} {
		commit(t, r, filler(nil))
		r.leaderChanged.Store(nil)
		want, err := r.snapshot(t.Context(), 0, repair)
		if err != nil || want == 0 {
			t.Fatalf("repair %t: the snapshot has %d bytes: %v", repair, want, err)
		}
		if repair {
			want = 0
		}
		if got := paced.Swap(0); got != want {
			t.Errorf("repair %t: %d bytes were paced, want %d", repair, got, want)
		}
	}
}

func TestF3OverdueSnapshotIsNotPaced(t *testing.T) {
	t.Parallel()
	running := startSingle(t).Raft
	for pending, want := range map[logSpan]bool{
		{bytes: 2*snapshotBytes - 1}: true,
		{bytes: 2 * snapshotBytes}:   false,
		{damaged: 1}:                 false,
	} {
		paced := false
		r := &Replica{Raft: running, usage: newLogUsage(), pace: func(int) { paced = true }}
		pace := r.snapshotPacer(t.Context())
		r.usage.pending = pending
		pace(1)
		if paced != want {
			t.Errorf("%+v: paced = %t, want %t", pending, paced, want)
		}
	}
}

func TestOnlyRepairSnapshotFollowsElectionAtOnce(t *testing.T) {
	t.Parallel()
	r := startSingle(t)
	settings := fsm.Settings{HeartbeatInterval: 500e6, LeaseTTL: 60e9, FastFailover: "off", EventHistory: 1 << 20}
	commit(t, r, fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Settings: settings}})
	r.leaderChanged.Store(new(time.Now()))

	paused, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := r.snapshot(paused, 0, false); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("snapshot returned %v, want a timeout", err)
	}
	commit(t, r, filler(nil))
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second)
	defer cancel()
	if _, err := r.snapshot(ctx, 0, true); err != nil {
		t.Fatal(err)
	}
	if metas, err := r.Store.Snapshots().List(); len(metas) != 1 || r.Store.SnapshotError() != nil {
		t.Errorf("%d snapshots exist (%v, %v), want only the repair", len(metas), err, r.Store.SnapshotError())
	}

	r.leaderChanged.Store(nil)
	if err := r.Raft.Shutdown().Error(); err != nil || r.leaderChanged.Load() == nil {
		t.Errorf("the loss of the leader was not recorded; Shutdown returned %v", err)
	}
}
