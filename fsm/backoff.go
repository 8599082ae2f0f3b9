package fsm

import (
	"cmp"
	"hash/fnv"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// applyBackoff delays the restart of the editable child c after a crash (S20). The jitter is a
// hash of the child and the entry, so replicas agree on it without a proposal.
func (tx *txn) applyBackoff(c *Child, b *sup.Backoff) {
	if b == nil || c.IsSupervisor() {
		return
	}
	c.Crashes++
	if wait := b.Wait(c.Crashes, tx.jitterSeed(c)); wait > 0 {
		c.NotBefore = tx.clock + int64(wait)
	}
}

// jitterSeed returns a deterministic pseudo-random number for this entry and child.
func (s *State) jitterSeed(c *Child) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(c.Key.String()))
	return (h.Sum64() ^ s.index) * 0x9E3779B97F4A7C15 >> 32 // spreads the index over the high bits
}

// recordRunTime resets the backoff and the suspicion (S46) of a child that ran long enough.
func (tx *txn) recordRunTime(c *Child) {
	if c.Since != 0 && c.backoff().RanLong(sup.Duration(tx.clock-c.Since)) {
		c.Crashes, c.Probation = 0, false
	}
	if c.Suspect != nil && c.Suspect.Inc != c.Inc && !tx.onTrial(c) {
		c.Suspect = nil
	}
	c.Since = 0
}

// defaultBackoff is a copy that the program cannot modify, since all replicas must agree on it.
var defaultBackoff = sup.DefaultBackoff

// backoff returns the child's backoff, or the default that rollouts impose (S54).
func (c *Child) backoff() *sup.Backoff { return cmp.Or(c.Spec.Backoff, &defaultBackoff) }

// relocateAfter is the number of consecutive backoffs from which a child avoids its node (S18).
const relocateAfter = 5

// avoidFailingNode makes the editable child c try another node if it keeps crashing.
func (tx *txn) avoidFailingNode(c *Child) {
	if tx.has(feature.CrashRelocation) && c.Crashes >= relocateAfter && len(c.Avoid) == 0 && c.LastNode != "" {
		c.Avoid = []sup.NodeName{c.LastNode}
	}
}
