package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/peers"
)

const (
	// Replicas hash their state at the first multiple of digestStride in each digestPeriod of cluster
	// time. Both come from the log, so all replicas choose the same entries without coordination.
	digestStride = 64
	digestPeriod = 5 * time.Minute
	// maxDigests is how many digests are kept for comparison with lagging servers.
	maxDigests = 4
)

// digester hashes the state in the background.
type digester struct {
	period int64 // of the last capture; owned by the apply goroutine
	queue  chan capture
	recent atomic.Pointer[[]peers.Digest]
}

type capture struct {
	index uint64
	image *fsm.Image
}

func newDigester() *digester {
	d := &digester{period: -1, queue: make(chan capture, 1)}
	d.recent.Store(new([]peers.Digest))
	return d
}

// sample is called after each entry whose index is a multiple of digestStride.
func (d *digester) sample(s *fsm.State) {
	period := s.Clock() / int64(digestPeriod)
	if period == d.period {
		return
	}
	d.period = period
	select {
	case <-d.queue: // during a replay only the newest capture matters
	default:
	}
	d.queue <- capture{s.Index(), s.Capture()}
}

func (d *digester) run(ctx context.Context, pacer newPacer) {
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-d.queue:
			sum := c.image.PacedDigest(pacer(ctx))
			recent := append([]peers.Digest{{Index: c.index, Sum: sum}}, *d.recent.Load()...)
			d.recent.Store(new(recent[:min(len(recent), maxDigests)]))
		}
	}
}

// Digests returns the recent digests of the state, newest first. The caller must not modify them.
func (r *Replica) Digests() []peers.Digest { return *r.digester.recent.Load() }
