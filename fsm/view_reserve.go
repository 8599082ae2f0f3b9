package fsm

import (
	"cmp"
	"fmt"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Overcommits returns the first child of a new supervisor whose reservation does not fit, if any.
func (s *State) Overcommits(spec *sup.Spec) []Start {
	return s.memoryShortage(s.expanded(spec), nil, func(sup.Key) bool { return true })
}

// memoryShortage returns the first child of a manifest whose new or larger reservation does not fit, if
// any. It packs the most constrained and the largest children first. starts reports whether the apply
// starts a child.
func (s *State) memoryShortage(spec *sup.Spec, changes []sup.Change, starts func(sup.Key) bool) []Start {
	var adding []Start
	var leaving []*Child
	for m := range levels(spec) {
		for _, next := range m.Children {
			if next.Reserve == nil {
				continue
			}
			k := sup.Key{Supervisor: m.Name, Child: next.ID}
			c := s.Child(k)
			hasEnough := c != nil && c.Spec.Reserve != nil && c.Spec.Reserve.Memory >= next.Reserve.Memory
			if !starts(k) || hasEnough {
				continue
			}
			next.Selector, next.MaxPerNode = cmp.Or(next.Selector, m.Selector), 0
			adding = append(adding, s.evaluateStart(k, next))
			leaving = append(leaving, c) // its old reservation is freed
		}
	}
	if len(adding) == 0 {
		return nil
	}
	for _, ch := range changes {
		if ch.Action == sup.ChangeStop {
			leaving = append(leaving, s.Child(changedKey(spec.Name, ch)))
		}
	}
	reserved := s.Reserved()
	for _, c := range leaving {
		if c != nil && c.Spec.Reserve != nil {
			reserved[s.chargedTo(c)] -= c.Spec.Reserve.Memory
		}
	}
	free := func(n *Node) sup.Size { return n.Capacity() - reserved[n.Name] }
	slices.SortStableFunc(adding, func(a, b Start) int {
		return cmp.Or(len(a.Nodes)-len(b.Nodes), cmp.Compare(b.Spec.Reserve.Memory, a.Spec.Reserve.Memory))
	})
	for _, st := range adding {
		if len(st.Nodes) == 0 {
			continue // Starts reports it anyway
		}
		need := st.Spec.Reserve.Memory
		if n := slices.MaxFunc(st.Nodes, func(a, b *Node) int { return cmp.Compare(free(a), free(b)) }); need <= free(n) {
			if st.Spec.Schedule == nil && !st.Spec.IsJob() { // a job must fit, but holds its memory only while it runs
				reserved[n.Name] += need
			}
			continue
		}
		for _, n := range st.Nodes {
			why := fmt.Sprintf("reserve.memory is %s, and %s of %s would be free", need, max(free(n), 0), n.Capacity())
			st.Why = append(st.Why, sup.NodeReason{Node: n.Name, Reason: why})
		}
		st.Nodes, st.Waits = nil, false // a Start without nodes reports the shortage
		return []Start{st}
	}
	return nil
}
