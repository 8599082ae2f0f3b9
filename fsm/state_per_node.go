package fsm

import (
	"iter"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// A per-node set is a replica set whose members are pinned, one to each matching node.
// Requests, revisions and exports declare it as one child. A supervisor's record keeps that
// declaration among its EmptySets, where Index counts the ordinary children before it.

// declaresSet reports whether c is the declaration of a per-node set, rather than one of its members.
func declaresSet(c sup.ChildSpec) bool { return c.PerNode && c.ReplicaOf == "" }

func isPerNodeSet(e sup.EmptySet) bool { return e.Spec.PerNode }

// perNodeSets yields the declarations that the supervisor has adopted.
func (sv *supervisor) perNodeSets() iter.Seq[*sup.ChildSpec] {
	return func(yield func(*sup.ChildSpec) bool) {
		for i := range sv.record.Spec.EmptySets {
			if set := &sv.record.Spec.EmptySets[i].Spec; set.PerNode && !yield(set) {
				return
			}
		}
	}
}

// declaresEmptySet reports whether the supervisor has a per-node set, or a set without replicas, with this ID.
func (sv *supervisor) declaresEmptySet(id sup.ChildID) bool {
	return slices.ContainsFunc(sv.record.Spec.EmptySets, func(e sup.EmptySet) bool { return e.Spec.ID == id })
}

// ordinaryChildren counts the children that are not members of per-node sets.
func (sv *supervisor) ordinaryChildren() int {
	n := sv.children.Len()
	for set := range sv.perNodeSets() {
		n -= len(sv.replicas.members[set.ID])
	}
	return n
}

// perNodeOn counts the members of per-node sets that hold a slot on a node.
func (sv *supervisor) perNodeOn(n sup.NodeName) (count int) {
	for set := range sv.perNodeSets() {
		if c := sv.children.Get(set.ID.MemberOn(n)); c != nil && c.Node != "" {
			count++
		}
	}
	return count
}

// PerNodeCountOn counts the children on a node that belong to per-node sets, in time linear in the
// number of its children.
func (s *State) PerNodeCountOn(n sup.NodeName) int {
	if m := s.member(n); m != nil {
		return len(m.matching(func(c *Child) bool { return c.Spec.PerNode }))
	}
	return 0
}

// awaitsOwnNode reports whether spec belongs to a member of a per-node set whose node is down,
// leaving, removed or no longer matches.
func (s *State) awaitsOwnNode(spec *sup.ChildSpec) bool {
	if !spec.PerNode {
		return false
	}
	n := s.Node(spec.Selector.Node)
	return n == nil || !n.Live() || n.Leaving() || !n.matches(spec)
}

func (n *Node) matches(set *sup.ChildSpec) bool {
	return slices.Contains(n.Behaviors, set.Behavior) && set.Unmet(n.Tag) == ""
}

// membersOf returns the members that a set should have, in the order of their nodes' names.
func (s *State) membersOf(set sup.ChildSpec) (members []sup.ChildSpec) {
	for _, m := range s.members { // the nodes of the cluster
		if n := m.node; n.matches(&set) {
			c := set
			c.ID, c.ReplicaOf, c.Selector = set.ID.MemberOn(n.Name), set.ID, sup.OnNode(n.Name)
			members = append(members, c)
		}
	}
	return members
}

// expanded returns a manifest with the members of its per-node sets in place of their declarations.
func (s *State) expanded(spec *sup.Spec) *sup.Spec {
	if !slices.ContainsFunc(spec.Children, declaresSet) {
		return spec
	}
	out, ordinary := *spec, 0
	out.Children, out.EmptySets = nil, slices.Clone(spec.EmptySets)
	for _, c := range spec.Children {
		if declaresSet(c) {
			out.Children = append(out.Children, s.membersOf(c)...)
			out.EmptySets = append(out.EmptySets, sup.EmptySet{Index: ordinary, Spec: c})
		} else {
			out.Children = append(out.Children, c)
			ordinary++
		}
	}
	return &out
}

// unexpanded reverses expanded. A set takes the place of its first member, if it has one.
func unexpanded(spec sup.Spec) sup.Spec {
	if !slices.ContainsFunc(spec.EmptySets, isPerNodeSet) {
		return spec
	}
	var ordinary []sup.ChildSpec
	places := map[sup.ChildID]int{}
	for _, c := range spec.Children {
		if !c.PerNode {
			ordinary = append(ordinary, c)
		} else if _, seen := places[c.ReplicaOf]; !seen {
			places[c.ReplicaOf] = len(ordinary)
		}
	}
	// Insert the sets from last to first, so that the earlier positions stay valid and the sets keep their
	// order.
	end := len(ordinary)
	for _, set := range slices.Backward(spec.EmptySets) {
		if place, hasMembers := places[set.Spec.ID]; isPerNodeSet(set) {
			if !hasMembers {
				place = set.Index
			}
			end = min(end, place)
			ordinary = slices.Insert(ordinary, end, set.Spec)
		}
	}
	spec.Children, spec.EmptySets = ordinary, slices.DeleteFunc(slices.Clone(spec.EmptySets), isPerNodeSet)
	return spec
}
