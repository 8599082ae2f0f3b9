package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// maxPauses lets a snapshot finish even if the leader keeps changing. An election is two changes.
const maxPauses = 4

// snapshotPause holds back one snapshot after a leader change, and slows it down under load. Writing and
// verifying a large snapshot occupies two cores, which the leader and its followers need to renew every lease.
type snapshotPause struct {
	ctx     context.Context            // the snapshot is abandoned when it is done
	changed *atomic.Pointer[time.Time] // the last leader change, or nil
	length  time.Duration              // counted from that change
	pauses  int
	pace    func(n int) // delays a write of n bytes; nil for a repair
}

func (p *snapshotPause) wait() error {
	if at := p.changed.Load(); at != nil && time.Since(*at) < p.length && p.pauses < maxPauses {
		p.pauses++
		select {
		case <-p.ctx.Done():
		case <-time.After(p.length - time.Since(*at)):
		}
	}
	return p.ctx.Err()
}

// snapshotPacer returns the function that slows down the writes of one snapshot (F3).
func (r *Replica) snapshotPacer(ctx context.Context) func(n int) {
	limit := newThrottle(snapshotRest, r.Raft.LastIndex)
	return func(n int) {
		if r.usage.overdue() {
			return
		}
		limit.yield(ctx)
		if r.pace != nil && ctx.Err() == nil {
			r.pace(n)
		}
	}
}

// recordLeaderChange is a raft.FilterFn that selects no observation.
func (r *Replica) recordLeaderChange(o *raft.Observation) bool {
	if _, ok := o.Data.(raft.LeaderObservation); ok {
		r.leaderChanged.Store(new(time.Now()))
	}
	return false
}

// pausingSink waits before each write.
type pausingSink struct {
	raft.SnapshotSink
	pause *snapshotPause
}

func (s pausingSink) Write(b []byte) (int, error) {
	if s.pause.pace != nil {
		s.pause.pace(len(b))
	}
	if err := s.pause.wait(); err != nil {
		return 0, err
	}
	return s.SnapshotSink.Write(b)
}
