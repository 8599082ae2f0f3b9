package courier

import (
	"context"
	"maps"
	"slices"

	"github.com/supnode/supnode/internal/poll"
)

// Drain prepares for Close without losing work in progress. From now on, messages that have not been
// sent fail with actor.ErrClosed. Drain returns when the others have been written, and calls have been
// answered in both directions, or when ctx is done.
func (c *Courier) Drain(ctx context.Context) {
	c.refusing.Store(true)
	c.stopFinding()
	_ = poll.Until(ctx, func() (bool, error) {
		s := c.Stats()
		return s.Calls+s.Served == 0 && !c.hasUnwrittenFrames(), nil
	})
}

// Flush waits until the queued messages and replies have been written, or ctx is done.
func (c *Courier) Flush(ctx context.Context) {
	_ = poll.Until(ctx, func() (bool, error) { return !c.hasUnwrittenFrames(), nil })
}

// hasUnwrittenFrames reports whether a working stream has frames to write. A peer that cannot be
// reached is not waited for.
func (c *Courier) hasUnwrittenFrames() bool {
	for _, l := range c.allPeers() {
		l.mu.Lock()
		unwritten := l.runs && l.why == nil && (len(l.out) > 0 || l.writing)
		l.mu.Unlock()
		if unwritten {
			return true
		}
	}
	c.mu.Lock()
	receivers := slices.Collect(maps.Values(c.receivers))
	c.mu.Unlock()
	return slices.ContainsFunc(receivers, func(in *receiver) bool {
		in.mu.Lock()
		defer in.mu.Unlock()
		return !in.broken && (len(in.out) > 0 || in.writes)
	})
}
