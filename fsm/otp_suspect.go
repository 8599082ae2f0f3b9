package fsm

import sup "github.com/supnode/supnode/supervisor"

// A child can crash its node, by panicking in its own goroutine or by exhausting memory.
// Restarting it immediately would crash one node after another. It therefore becomes a suspect
// (S46): it backs off, and is placed only where losing the node leaves a majority of servers.

// suspectWaits bounds a suspect's random restart delay, starting with its second node crash.
var suspectWaits = sup.Backoff{Initial: 2e9, Max: 120e9, Factor: 2, Jitter: 1}

// suspect records that a child crashed its node.
func (tx *txn) suspect(sv *supervisor, c *Child, inc sup.Incarnation) *Child {
	c = tx.editChild(sv, c)
	nodeCrashes := uint64(1)
	if c.Suspect != nil && tx.onTrial(c) {
		nodeCrashes += c.Suspect.Ends
	}
	c.Suspect = &Suspect{Ends: nodeCrashes, Inc: inc}
	return c
}

// suspectLate handles a crash report that arrives after the node was already declared down.
func (tx *txn) suspectLate(crash *sup.Crash) {
	if crash == nil {
		return
	}
	c := tx.Child(crash.Child)
	if c == nil || c.IsSupervisor() {
		return
	}
	incarnationHasEnded := c.Phase == Unplaced || crash.Incarnation.Less(c.Inc)
	alreadyBlamed := c.Suspect != nil && !c.Suspect.Inc.Less(crash.Incarnation)
	if !incarnationHasEnded || alreadyBlamed {
		return
	}
	tx.suspect(tx.supervisors.Get(c.Key.Supervisor), c, crash.Incarnation)
}

// delaySuspect delays the restart of a suspect; c must be editable.
func (tx *txn) delaySuspect(c *Child) {
	if n := c.Suspect.Ends; n > 1 { // Ends counts consecutive node crashes, and the first has no delay
		c.NotBefore = tx.clock + int64(suspectWaits.Wait(n-1, tx.jitterSeed(c)))
	}
}
