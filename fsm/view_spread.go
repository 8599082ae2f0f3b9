package fsm

import sup "github.com/supnode/supnode/supervisor"

// SpreadGroup returns a key that the children have in common which the selector spread keeps apart: the replicas
// of a set, or the children of a tree that run one program on named volumes. Child is empty if c is neither.
func SpreadGroup(c *Child) sup.Key {
	if c.Spec.ReplicaOf != "" || !c.Spec.HasNamedVolume() || c.Spec.Schedule != nil || c.Spec.IsJob() {
		return sup.Key{Supervisor: c.Key.Supervisor, Child: c.Spec.ReplicaOf}
	}
	return sup.Key{Supervisor: TopLevel(c.Key.Supervisor), Child: sup.ChildID(programOf(c.Spec))} // no ID has a space
}

// GroupByNode counts the children of the SpreadGroup of c on each node. One that is down counts where its volume is.
func (s *State) GroupByNode(c *Child) map[sup.NodeName]int {
	group := SpreadGroup(c)
	if c.Spec.ReplicaOf != "" {
		return s.ReplicasByNode(group)
	}
	counts := map[sup.NodeName]int{}
	for other := range s.statefulServices(s.supervisors.Get(group.Supervisor)) {
		n := other.Node
		if n == "" {
			n = s.volumeHome(other)
		}
		if n != "" && SpreadGroup(other) == group {
			counts[n]++
		}
	}
	return counts
}
