package fsm

import sup "github.com/supnode/supnode/supervisor"

// SpreadGroup returns a key that the children have in common which the selector spread keeps apart: the replicas
// of a set, or the children of a tree that run one program on named volumes. Child is empty if c is neither.
func (s *State) SpreadGroup(c *Child) sup.Key {
	if c.Spec.ReplicaOf != "" || !c.Spec.HasNamedVolume() || c.Spec.Schedule != nil || c.Spec.IsJob() {
		return sup.Key{Supervisor: c.Key.Supervisor, Child: c.Spec.ReplicaOf}
	}
	top, first := TopLevel(c.Key.Supervisor), c
	if scriptOf(c.Spec) != "" { // scripts can differ within a group, so its first child names it
		for other := range s.statefulServices(s.supervisors.Get(top)) {
			if s.runAlike(c.Spec, other.Spec) {
				first = other
				break
			}
		}
	}
	return sup.Key{Supervisor: top, Child: sup.ChildID(programOf(first.Spec) + " " + scriptOf(first.Spec))} // no ID has a space
}

// GroupByNode counts the children of the SpreadGroup of c on each node. One that is down counts where its volume is.
func (s *State) GroupByNode(c *Child) map[sup.NodeName]int {
	group := s.SpreadGroup(c)
	if c.Spec.ReplicaOf != "" {
		return s.ReplicasByNode(group)
	}
	counts := map[sup.NodeName]int{}
	for other := range s.statefulServices(s.supervisors.Get(group.Supervisor)) {
		n := other.Node
		if n == "" {
			n = s.volumeHome(other)
		}
		if n != "" && s.SpreadGroup(other) == group {
			counts[n]++
		}
	}
	return counts
}
