package admin

import (
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// countChanges describes the replica sets below n whose counts differ between two expanded manifests.
func countChanges(n sup.Name, from, to *sup.Spec) (warnings []string) {
	before, after := replicaCounts(from), replicaCounts(to)
	subtrees := map[sup.ChildID]*sup.Spec{}
	for _, c := range from.Children {
		subtrees[c.ID] = c.Supervisor
	}
	report := func(set sup.ChildID) {
		if was, ok := before[set]; ok && was != after[set] {
			warnings = append(warnings, fmt.Sprintf("this changes the count of %s from %d to %d", n.Sub(set), was, after[set]))
		}
		delete(before, set)
	}
	for _, c := range to.Children {
		report(c.ReplicaOf)
		if c.Supervisor != nil && subtrees[c.ID] != nil {
			warnings = append(warnings, countChanges(n.Sub(c.ID), subtrees[c.ID], c.Supervisor)...)
		}
	}
	for _, empty := range to.EmptySets {
		report(empty.Spec.ID)
	}
	return warnings
}

func replicaCounts(m *sup.Spec) map[sup.ChildID]int {
	counts := map[sup.ChildID]int{}
	for _, empty := range m.EmptySets {
		counts[empty.Spec.ID] = 0
	}
	for _, c := range m.Children {
		if c.ReplicaOf != "" {
			counts[c.ReplicaOf]++
		}
	}
	return counts
}
