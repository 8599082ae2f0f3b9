package fsm

import (
	"fmt"
	"slices"
)

// Ineligible explains why a node cannot run a child (S28), or returns "". The leader also excludes
// nodes whose lease it no longer renews, and takes Child.Avoid into account.
func (s *State) Ineligible(c *Child, n *Node) string {
	switch n.Status {
	case MemberDown:
		return "down"
	case MemberLeft:
		return "left"
	case MemberDraining:
		if !c.startsInPlace(n) {
			return "draining"
		}
	}
	if sel := s.Selector(c); sel.Pinned() && sel.Node != n.Name {
		return fmt.Sprintf("the child is pinned to %s", sel.Node)
	}
	if _, ok := slices.BinarySearch(n.Behaviors, c.Spec.Behavior); !ok {
		return fmt.Sprintf("behavior %q is not registered there", c.Spec.Behavior)
	}
	if why := c.Spec.Unmet(n.Tag); why != "" {
		return why
	}
	if why := s.blockedByOrphan(c, n.Name); why != "" {
		return why
	}
	if c.Suspect != nil {
		if why := s.suspectRestriction(n); why != "" {
			return why
		}
	}
	if c.Spec.MaxPerNode > 0 {
		others := s.CountOf(c.Key.Supervisor, n.Name) + s.supervisors.Get(c.Key.Supervisor).reserved(n.Name, c)
		if c.Phase != Unplaced && c.Node == n.Name {
			others--
		}
		return Crowded(c, others)
	}
	return ""
}

// Crowded explains why max_per_node excludes a node that runs the given number of a child's
// siblings, or returns "".
func Crowded(c *Child, others int) string {
	if c.Spec.MaxPerNode == 0 || others < c.Spec.MaxPerNode {
		return ""
	}
	return fmt.Sprintf("it holds %d of the supervisor's children, and max_per_node is %d", others, c.Spec.MaxPerNode)
}

// place applies a placement if its preconditions hold, and ignores it otherwise.
func (tx *txn) place(p Placement) {
	sv := tx.supervisors.Get(p.Key.Supervisor)
	if sv == nil || tx.onHold {
		return
	}
	c, m := sv.children.Get(p.Key.Child), tx.member(p.Node)
	switch {
	case c == nil || c.Phase != Unplaced || !c.Wants || c.NotBefore > tx.clock:
		return
	case m == nil || m.node.Session != p.Session || tx.Ineligible(c, m.node) != "":
		return
	}
	if sel := tx.Selector(c); sel.MovesCursor(p.Node) && sv.record.Cursor != p.Node {
		tx.edit(sv).Cursor = p.Node
	}
	tx.assignNode(sv, c, m)
}
