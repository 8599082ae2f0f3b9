package fsm

import (
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// These functions give the order in which a shutdown of the whole cluster stops the children.

// maxOrderedStop is the largest one_for_one supervisor whose children a shutdown stops one at a
// time. Each step costs a round trip, and all must fit into the node's shutdown timeout.
const maxOrderedStop = 1000

func (sv *supervisor) shutsDownInOrder() bool {
	spec := sv.record.Spec
	return spec.Strategy.InOrder() ||
		spec.Strategy == sup.OneForOne && spec.StopOrder != sup.StopTogether && sv.ordinaryChildren() <= maxOrderedStop
}

// HasStopOrder reports whether it is worth delaying c's move in case a shutdown has to stop other
// children first. A large one_for_one supervisor is taken to be a pool of peers.
func (s *State) HasStopOrder(c *Child) bool {
	sv := s.supervisors.Get(c.Key.Supervisor)
	const poolSize = 32
	pool := !sv.record.Spec.Strategy.InOrder() && sv.ordinaryChildren() > poolSize
	return c.Key.Supervisor.Depth() > 1 || !pool && sv.shutsDownInOrder() && !stopTogether(c, ordered.Last(&sv.children))
}

// stopTogether reports whether a and b are the same child, or replicas of the same set.
func stopTogether(a, b *Child) bool {
	return a == b || a.Spec.ReplicaOf != "" && a.Spec.ReplicaOf == b.Spec.ReplicaOf
}

// NextToStop returns the workers of a tree that a shutdown stops next, among those for which remains is
// true. It follows each supervisor's stop order (S13), except that the replicas of a set stop together.
func (s *State) NextToStop(tree sup.Name, remains func(*Child) bool) (next []*Child) {
	sv := s.supervisors.Get(tree)
	if sv == nil {
		return nil
	}
	var previous *Child
	for _, c := range slices.Backward(ordered.Rows(&sv.children)) {
		switch {
		case c == nil:
			continue
		case len(next) > 0 && sv.shutsDownInOrder() && !stopTogether(c, previous):
			return next
		case c.IsSupervisor():
			next = append(next, s.NextToStop(tree.Sub(c.Key.Child), remains)...)
		case c.Node != "" && remains(c):
			next = append(next, c)
		}
		previous = c
	}
	return next
}
