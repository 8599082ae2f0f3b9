package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A drain moves children but never takes one down, so a child that no other node can run restarts
// on its drained node (S28).

// drainedHome returns the drained node on which an unplaced child may have to restart, or "". The
// children of a restarting subtree are new records, so only their pin or volume tells where they ran.
func (s *State) drainedHome(c *Child) sup.NodeName {
	if c.Phase != Unplaced || c.Spec.Schedule != nil || !s.has(feature.DrainedRestarts) {
		return ""
	}
	home := c.LastNode
	if sv := s.supervisors.Get(c.Key.Supervisor); home == "" && sv != nil && s.isRestartingSubtree(sv) {
		home = s.volumeHome(c)
		if s.Selector(c).Pinned() {
			home = s.Selector(c).Node
		}
	}
	if n := s.Node(home); n == nil || n.Status != MemberDraining || n.Leaving() {
		return ""
	}
	return home
}

// avoidsDrained reports whether n is drained, and a node that is up can run c and has room for it. A
// drained node is the last resort.
func (s *State) avoidsDrained(c *Child, n *Node, planned *Planned) bool {
	return n.Status == MemberDraining && !c.startsInPlace(n) && slices.ContainsFunc(s.members, func(m *member) bool {
		return m.node.Status == MemberUp && s.Ineligible(c, m.node) == "" && s.NoRoom(c, m.node.Name, planned) == ""
	})
}

// fitsInPlace reports whether a child that must stay on a drained node can be replaced there.
func (s *State) fitsInPlace(c *Child, next *sup.ChildSpec) bool {
	nodeStays := c.Node != "" && !s.unreachable(c) && !s.Node(c.Node).Leaving()
	mayRestartOnDrained := s.has(feature.DrainedRestarts) || next.ReplicaOf != "" && next.MaxPerNode != 0
	if !nodeStays || !mayRestartOnDrained {
		return false
	}
	// Ask whether the node would be eligible for the new spec if it were not drained.
	n, successor := *s.Node(c.Node), *c
	n.Status, successor.Spec = MemberUp, next
	return s.Ineligible(&successor, &n) == ""
}
