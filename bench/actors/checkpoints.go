package actors

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/actor"
)

// Checkpoints describes periodic checkpoints by every child of a pool.
type Checkpoints struct {
	Pool
	Bytes int
	Every time.Duration
}

// checkpointTimer schedules the checkpoints of one child.
type checkpointTimer struct {
	Bytes       int
	First, Next time.Duration
}

var startCheckpoints = actor.DefineCast[checkpointTimer]("bench.startCheckpoints")

func handleCheckpoints(t *actor.Typed[*slot]) {
	actor.OnCast(t, startCheckpoints, func(c *actor.Context, p *slot, n checkpointTimer) error {
		if n.First > 0 {
			c.Restored(new(string)) // that of an earlier incarnation, which Checkpoint would otherwise not replace
			c.After(n.First, startCheckpoints.With(checkpointTimer{Bytes: n.Bytes, Next: n.Next}))
			return nil
		}
		c.After(n.Next, startCheckpoints.With(n))
		err := c.Checkpoint(strings.Repeat("x", n.Bytes-2)) // and quotes
		if err == nil {
			atomic.AddInt64(&p.checkpoints, 1)
		}
		return err
	})
}

// startCheckpoints staggers the children's checkpoints over the interval.
func (p *process) startCheckpoints(ctx context.Context, k *Checkpoints) error {
	for i := range k.N {
		t := checkpointTimer{Bytes: k.Bytes, First: time.Duration(i+1) * k.Every / time.Duration(k.N), Next: k.Every}
		if err := startCheckpoints.Cast(ctx, p.node.Ref(k.Name, childID(i)), t); err != nil {
			return fmt.Errorf("%s: %w", childID(i), err)
		}
	}
	return nil
}

// StartCheckpoints makes the children of a pool save checkpoints periodically.
func (c *Cluster) StartCheckpoints(ctx context.Context, i int, k Checkpoints) error {
	_, err := c.ask(ctx, i, request{Checkpoints: &k})
	return err
}

// CheckpointCount returns how many checkpoints a pool has saved.
func (c *Cluster) CheckpointCount(p Pool) (n int) {
	for i := range p.N {
		n += int(atomic.LoadInt64(&c.timestamps.slots[p.First+i].checkpoints))
	}
	return n
}
