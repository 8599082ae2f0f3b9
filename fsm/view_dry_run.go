package fsm

import (
	"cmp"
	"fmt"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Limits on the old and new values in a dry run.
const (
	maxValueBytes   = 1 << 20
	maxValueChanges = 1000
)

// AddValues fills in the old and new values of the restarts among the result of Changes.
func (s *State) AddValues(spec *sup.Spec, changes []sup.Change) {
	spec = s.expanded(spec)
	restarts := map[sup.Key]*sup.Change{}
	for i := 0; i < len(changes) && len(restarts) < maxValueChanges; i++ {
		k := changedKey(spec.Name, changes[i])
		c := s.Child(k)
		changesFutureRuns := c != nil && c.Schedule != nil && changes[i].From == nil
		if changes[i].Action == sup.ChangeRestart || changesFutureRuns {
			restarts[k] = &changes[i]
		}
	}
	size := 0
	add := func(c *Child, next sup.ChildSpec) {
		if c == nil || restarts[c.Key] == nil || size > maxValueBytes {
			return
		}
		restarts[c.Key].Values = c.LatestSpec().FieldChanges(next)
		for _, v := range restarts[c.Key].Values {
			size += len(v.From) + len(v.To)
		}
	}
	for m := range levels(spec) {
		sv := s.supervisors.Get(m.Name)
		if sv == nil || sv.record.Spec.Strategy != m.Strategy {
			continue
		}
		for _, next := range m.Children {
			add(sv.children.Get(next.ID), next)
		}
		for c := range sv.children.All() {
			if m.ChildTemplate != nil && restarts[c.Key] != nil {
				add(c, m.ChildTemplate.Make(c.Key.Child, sv.ownArgs(c)))
			}
		}
	}
}

// PlacementWarnings names the replica sets that local_first would put on one node although
// several are eligible, and the per-node sets without a node.
func (s *State) PlacementWarnings(spec *sup.Spec) (warnings []string) {
	for m := range levels(spec) {
		for _, c := range m.Children {
			if declaresSet(c) && len(s.membersOf(c)) == 0 {
				warnings = append(warnings,
					fmt.Sprintf("%s has per_node, but no node has its behavior and required tags", m.Name.Sub(c.ID)))
			}
			c.Selector = cmp.Or(c.OwnSelector(), m.Selector, sup.LocalFirst)
			isSecondReplica := c.ID == c.ReplicaOf+".2" // each set with several replicas has exactly one
			staysLocal := c.Selector.Kind == sup.SelectLocalFirst && m.Spread == "" && c.MaxPerNode <= 0
			if !isSecondReplica || !staysLocal {
				continue
			}
			if k := (sup.Key{Supervisor: m.Name, Child: c.ReplicaOf}); len(warnings) < maxDrift && len(s.evaluateStart(k, c).Nodes) > 1 {
				warnings = append(warnings,
					fmt.Sprintf("local_first places all replicas of %s on one node; set selector: spread to distribute them", k))
			}
		}
	}
	return warnings
}

// overflow returns the children of a manifest that max_per_node is certain to leave without a
// node, one for each group with the same constraints. wouldStart reports whether the apply starts a
// child.
func (s *State) overflow(m *sup.Spec, wouldStart func(sup.Key) bool) (unplaceable []Start) {
	limited, staying := s.limitedStarts(m, wouldStart)
	needed := map[string]int{}   // by group, the children so far
	capacity := map[string]int{} // by group, the free places on its eligible nodes
	for _, spec := range limited {
		k, limit := sup.Key{Supervisor: m.Name, Child: spec.ID}, spec.MaxPerNode
		// Clear max_per_node, so that evaluateStart also returns the nodes that are full now, and the
		// args, so that they do not split a group.
		spec.Selector, spec.MaxPerNode, spec.Args = cmp.Or(spec.Selector, m.Selector), 0, nil
		group := fmt.Sprint(limit, " ", s.sameStart(k, &spec))
		needed[group]++
		if needed[group] == 1 {
			for _, n := range s.evaluateStart(k, spec).Nodes {
				capacity[group] += max(limit-staying[n.Name], 0)
			}
		}
		if needed[group] != capacity[group]+1 { // report only the first child that does not fit
			continue
		}
		if st := s.evaluateStart(k, spec); len(st.Nodes) > 0 { // otherwise Starts reports it anyway
			for _, n := range st.Nodes {
				st.Why = append(st.Why, sup.NodeReason{
					Node: n.Name, Reason: fmt.Sprintf("max_per_node is %d, and the node would be full", limit),
				})
			}
			st.Nodes = nil
			unplaceable = append(unplaceable, st)
		}
	}
	return unplaceable
}

// limitedStarts returns the children with max_per_node for which an apply must find a node, and counts
// by node the children that it leaves alone.
func (s *State) limitedStarts(m *sup.Spec, wouldStart func(sup.Key) bool) ([]sup.ChildSpec, map[sup.NodeName]int) {
	staying := map[sup.NodeName]int{}
	var limited []sup.ChildSpec
	for _, spec := range m.Children {
		k := sup.Key{Supervisor: m.Name, Child: spec.ID}
		switch c := s.Child(k); {
		case spec.PerNode:
		case !wouldStart(k):
			if c != nil {
				staying[c.Node]++
			}
		case spec.MaxPerNode == 0, spec.IsJob(), spec.Schedule != nil:
		case s.volumeHome(&Child{Key: k, Spec: &spec}) != "" && s.has(feature.SafeDeploys): // see isBoundTo
		// An existing child is left out if it already waits to start, or if its node is not up.
		case c == nil || !c.awaitsStart() && (c.Node == "" || s.Node(c.Node).Status == MemberUp):
			limited = append(limited, spec)
		}
	}
	return limited, staying
}
