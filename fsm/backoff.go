package fsm

import (
	"hash/fnv"

	sup "github.com/supnode/supnode/supervisor"
)

// applyBackoff delays the restart of the editable child c after a crash (S20). The jitter is a
// hash of the child and the entry, so replicas agree on it without a proposal.
func (s *State) applyBackoff(c *Child) {
	b := c.Spec.Backoff
	if b == nil || c.IsSupervisor() {
		return
	}
	c.Crashes++
	if wait := b.Wait(c.Crashes, s.draw(c)); wait > 0 {
		c.NotBefore = s.clock + int64(wait)
	}
}

// draw is a number by chance for what this entry does to a child.
func (s *State) draw(c *Child) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(c.Key.String()))
	return (h.Sum64() ^ s.index) * 0x9E3779B97F4A7C15 >> 32 // spreads the index over the high bits
}

// recordRunTime resets the backoff and the suspicion (S46) of a child that ran long enough.
func (s *State) recordRunTime(c *Child) {
	if b := c.Spec.Backoff; b != nil && c.Since != 0 && b.RanLong(sup.Duration(s.clock-c.Since)) {
		c.Crashes = 0
	}
	if c.Suspect != nil && c.Suspect.Inc != c.Inc && !s.onTrial(c) {
		c.Suspect = nil
	}
	c.Since = 0
}
