package fsm

import sup "github.com/supnode/supnode/supervisor"

// A child can crash its node, by panicking in its own goroutine or by exhausting memory.
// Restarting it immediately would crash one node after another. It therefore becomes a suspect
// (S46): it backs off, and is placed only where losing the node leaves a majority of servers.

// Suspect records that a child crashed its node's process (S46).
type Suspect struct {
	Ends uint64          `cbor:"1,keyasint"` // how many in a row
	Inc  sup.Incarnation `cbor:"2,keyasint"` // the start that ended the last one
}

// trialRun is how long a suspect must run to be cleared. If a node crash cannot be attributed, all
// children that ran for less are suspects.
const trialRun = 30e9

// suspectWaits bounds a suspect's random restart delay, starting with its second node crash.
var suspectWaits = sup.Backoff{Initial: 2e9, Max: 120e9, Factor: 2, Jitter: 1}

// onTrial reports whether an incarnation is still within its trial period.
func (s *State) onTrial(c *Child) bool { return c.Phase != Running || s.clock-c.Since < trialRun }

// risky reports whether a child is suspected of crashing nodes.
func (s *State) risky(c *Child) bool { return c.Suspect != nil && s.onTrial(c) }

// blames reports whether a node crash is attributed to the child.
func (s *State) blames(x *sup.Crash, c *Child) bool {
	switch {
	case x == nil || c.IsSupervisor():
		return false
	case x.Child != sup.Key{}:
		return x.Child == c.Key && x.Incarnation == c.Inc
	case x.Behavior != "":
		return x.Behavior == c.Spec.Behavior && s.onTrial(c)
	}
	return s.onTrial(c) && (x.Memory || c.Spec.Behavior != sup.ExecBehavior)
}

// suspect records that a child crashed its node.
func (tx *txn) suspect(sv *supervisor, c *Child, inc sup.Incarnation) *Child {
	c = tx.editChild(sv, c)
	ends := uint64(1)
	if c.Suspect != nil && tx.onTrial(c) {
		ends += c.Suspect.Ends
	}
	c.Suspect = &Suspect{Ends: ends, Inc: inc}
	return c
}

// suspectLate handles a crash report that arrives after the node was already declared down.
func (tx *txn) suspectLate(x *sup.Crash) {
	if x == nil {
		return
	}
	c := tx.Child(x.Child)
	if c == nil || c.IsSupervisor() || !x.Incarnation.Less(c.Inc) && c.Phase != Unplaced || c.Suspect != nil && !c.Suspect.Inc.Less(x.Incarnation) {
		return
	}
	tx.suspect(tx.supervisors.Get(c.Key.Supervisor), c, x.Incarnation)
}

// delaySuspect delays the restart of a suspect; c must be editable.
func (tx *txn) delaySuspect(c *Child) {
	if n := c.Suspect.Ends; n > 1 {
		c.NotBefore = tx.clock + int64(suspectWaits.Wait(n-1, tx.jitterSeed(c)))
	}
}

// suspectRestriction returns why a suspect must not run on a node, or "". In a cluster that cannot spare any
// server, a suspect is only delayed.
func (s *State) suspectRestriction(n *Node) string {
	if !n.Voter {
		return ""
	}
	servers, safe := 0, 0
	for _, m := range s.members {
		if !m.node.Voter {
			continue
		}
		servers++
		if m.node != n && m.node.Live() && !m.node.Leaving() && !s.runsSuspect(m) {
			safe++
		}
	}
	switch {
	case servers < 3:
		return ""
	case n.Name == s.leader:
		return s.text("it is the leader, and the child crashed its previous node")
	case safe <= servers/2:
		return s.text("the child crashed its previous node, and losing this one could leave only %d of %d servers", safe, servers)
	}
	return ""
}

// runsSuspect reports whether a node runs a suspect.
func (s *State) runsSuspect(m *member) bool {
	for c := range m.slots.all() {
		if s.risky(c) {
			return true
		}
	}
	return false
}
