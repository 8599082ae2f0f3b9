package leader

import (
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// setOf returns the key of a child's replica set. Child is empty if it belongs to none.
func setOf(c *fsm.Child) sup.Key {
	return sup.Key{Supervisor: c.Key.Supervisor, Child: c.Spec.ReplicaOf}
}

// withReplicas returns the candidates with the number of replicas or peers of a child that each has or is
// about to get.
func (w *entryPlan) withReplicas(child *fsm.Child, eligible []sup.Candidate) []sup.Candidate {
	set := w.m.st.SpreadGroup(child)
	if set.Child == "" {
		return eligible
	}
	if w.replicas[set] == nil {
		counts := w.m.st.GroupByNode(child)
		for _, p := range append(slices.Clip(w.m.proposals.open), w.proposal) {
			for _, placed := range p.replicas[set] {
				if c := w.m.st.Child(placed.Key); c == nil || c.Node != placed.Node { // not applied yet
					counts[placed.Node]++
				}
			}
		}
		if w.replicas == nil {
			w.replicas = map[sup.Key]map[sup.NodeName]int{}
		}
		w.replicas[set] = counts
	}
	eligible = slices.Clone(eligible)
	for i := range eligible {
		eligible[i].Replicas = w.replicas[set][eligible[i].Name]
	}
	return eligible
}

// countReplica records a placement for withReplicas.
func (w *entryPlan) countReplica(t target, placed fsm.Placement) {
	if !t.sel.Spreads() && t.child.Spec.ReplicaOf != "" { // a peer counts even if it is pinned
		return
	}
	set := w.m.st.SpreadGroup(t.child)
	if set.Child == "" {
		return
	}
	if w.proposal.replicas == nil {
		w.proposal.replicas = map[sup.Key][]fsm.Placement{}
	}
	if w.proposal.replicas[set] = append(w.proposal.replicas[set], placed); w.replicas[set] != nil {
		w.replicas[set][placed.Node]++
	}
}

// placesEarly reports whether a predicted start may be placed in the entry of its cause. Until that
// entry is applied, the state still counts the incarnation being replaced, and has not evaluated
// the child's dependencies.
func (m *Machine) placesEarly(cause *fsm.Command, t target) bool {
	if len(t.child.Spec.After) > 0 {
		return false
	}
	current := m.st.Child(t.child.Key)
	replacesIncarnation := current != nil && current.Node != "" || cause.Report != nil && cause.Report.Kind.Final()
	if !replacesIncarnation {
		return true
	}
	if cause.Report == nil && m.recovering() {
		return false
	}
	_, needsRoom := t.child.NeedsRoom()
	return t.spread == "" && !t.sel.Spreads() && !needsRoom
}

// withoutSelf removes the incarnation that a predicted start replaces from its node's load.
func (w *entryPlan) withoutSelf(t target, eligible []sup.Candidate) []sup.Candidate {
	if c := w.m.st.Child(t.child.Key); c != nil && c.Node != "" {
		if i, ok := findCandidate(eligible, c.Node); ok {
			eligible = slices.Clone(eligible)
			eligible[i].Children--
		}
	}
	return eligible
}
