package fsm

import (
	"github.com/supnode/supnode/internal/format/feature"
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

// relocateAfter is the number of consecutive backoffs from which a child avoids its node (S18).
const relocateAfter = 5

// avoidFailingNode makes the editable child c try another node if it keeps crashing.
func (tx *txn) avoidFailingNode(c *Child) {
	keepsCrashingOnNode := c.Crashes >= relocateAfter && c.LastNode != ""
	if tx.has(feature.CrashRelocation) && keepsCrashingOnNode && len(c.Avoid) == 0 {
		c.Avoid = []sup.NodeName{c.LastNode}
	}
}
