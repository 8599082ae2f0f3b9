package fsm

import (
	"fmt"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// maxAdvice bounds Info.Advice.
const maxAdvice = 16

// appendAdvice names the sets in a supervisor's tree whose replicas should be spread, but are all on one node. That
// happens if the other nodes return late from an outage. sv may be nil.
func (s *State) appendAdvice(advice []string, sv *supervisor) []string {
	if sv == nil || len(sv.replicas.members)+sv.subs == 0 {
		return advice
	}
	seen := map[sup.ChildID]bool{"": true}
	for c := range sv.children.All() {
		switch set := c.Spec.ReplicaOf; {
		case len(advice) == maxAdvice:
			return advice
		case c.IsSupervisor():
			advice = s.appendAdvice(advice, s.subtree(c))
		case !seen[set] && c.Phase == Running:
			seen[set] = true
			if n := sv.replicasBeside(c); n > 1 && s.wouldSpreadSet(sv, set) {
				advice = append(advice, fmt.Sprintf("all %d replicas of %s run on %s; to spread them, run `supnode nodes rebalance`",
					n, c.Key.Supervisor.Sub(set), c.Node))
			}
		}
	}
	return advice
}

// replicasBeside counts the replicas of the set of c if they all stay on its node, and otherwise returns 0.
func (sv *supervisor) replicasBeside(c *Child) int {
	members := sv.replicas.members[c.Spec.ReplicaOf]
	for id := range members { // any order: a condition on all
		if replica := sv.children.Get(id); replica.Toward != "" || replica.Node != c.Node {
			return 0
		}
	}
	return len(members)
}

// wouldSpreadSet reports whether PlanRebalance could move each replica of a set. Their specs may differ, and it tries
// only one.
func (s *State) wouldSpreadSet(sv *supervisor, set sup.ChildID) bool {
	b := &balance{s: s}                        // it adds up the reserved memory only once
	for id := range sv.replicas.members[set] { // any order: a condition on all
		if !s.wouldSpread(b, sv.children.Get(id)) {
			return false
		}
	}
	return true
}

// wouldSpread reports whether PlanRebalance would move c, whose node has all replicas of its set.
func (s *State) wouldSpread(b *balance, c *Child) bool {
	node := s.Node(c.Node)
	nodeRunsIt := node.Status == MemberUp && node.Session == c.Session // the children of an ended session are freed in batches
	if !nodeRunsIt || s.Selector(c).Kind != sup.SelectSpread || !s.isMovable(c) || !s.isFreelyPlaced(c) {
		return false
	}
	return slices.ContainsFunc(s.members, func(m *member) bool {
		return m.node.Name != c.Node && m.node.Status == MemberUp && b.fits(c, &nodeLoad{node: m.node})
	})
}
