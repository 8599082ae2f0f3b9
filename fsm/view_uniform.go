package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// LastRevision returns the last successful manifest of a top-level supervisor, or nil. The caller
// must not modify it.
func (s *State) LastRevision(n sup.Name) *sup.Spec { return s.trees.Get(n).manifest() }

// Uniform returns the expanded manifest current with one spec for all replicas of each set, which can
// differ after a failed rollout. The model for a set is a replica that still matches last, the last
// successful manifest, which may be nil. If none matches, the model is the final replica, which a rollout
// changes last.
func Uniform(current sup.Spec, last *sup.Spec) sup.Spec {
	inRevision := map[sup.ChildID]*sup.ChildSpec{}
	for i := 0; last != nil && i < len(last.Children); i++ {
		inRevision[last.Children[i].ID] = &last.Children[i]
	}
	current.Children = slices.Clone(current.Children)
	models, matchesRevision := map[sup.ChildID]sup.ChildSpec{}, map[sup.ChildID]bool{}
	for i := range current.Children {
		c, was := &current.Children[i], inRevision[current.Children[i].ID]
		switch {
		case c.Supervisor != nil && was != nil:
			c.Supervisor = new(Uniform(*c.Supervisor, was.Supervisor))
		case c.Supervisor != nil:
			c.Supervisor = new(Uniform(*c.Supervisor, nil))
		}
		if set := c.ReplicaOf; set != "" && !matchesRevision[set] {
			models[set] = *c
			matchesRevision[set] = was != nil && len(was.RestartFields(*c)) == 0
		}
	}
	for i, c := range current.Children {
		if model, ok := models[c.ReplicaOf]; ok {
			if model.Port != 0 {
				model.Port += replicaNumber(&c) - replicaNumber(&model) // the replicas of a set have consecutive ports
			}
			model.ID, model.Names = c.ID, c.Names
			current.Children[i] = model
		}
	}
	return current
}
