package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Export is like Manifest, but its result for the current specs can be collapsed and applied. After
// an apply that did not succeed, the children come from two manifests that may contradict each
// other, for example about a port. The last revision then prevails.
func (s *State) Export(n sup.Name, number uint64) (sup.Spec, *sup.Problem) {
	current, p := s.Manifest(n, number)
	if p != nil || number > 0 {
		return current, p
	}
	t := s.trees.Get(n)
	revision := t.manifest()
	current = Uniform(current, revision)
	if s.Supervisor(n).hasUnaddedChildren() {
		current.Children = s.withUnaddedNames(n, current.Children)
	}
	if revision == nil || len(t.Attempted) == 0 && s.has(feature.DerivedVersions) {
		return current, nil
	}
	m, _ := current.Collapsed() // if replicas differ, no candidate below is valid
	last, _ := revision.Collapsed()
	m = withoutSecondForms(m, &last)
	// Return the first valid manifest: the current specs, or else the last revision with the manual
	// changes.
	for _, candidate := range []sup.Spec{m, withRevisionSpecs(m, last, t.attempted)} {
		candidate, _ = candidate.Collapsed() // drops dependencies on children that were left out
		if prepared, wrong := candidate.WithoutVolumeDefaults().Prepared(); wrong == nil {
			return prepared, nil
		}
	}
	if _, wrong := last.WithoutVolumeDefaults().Prepared(); wrong != nil { // it was reconstructed from such children
		return current, nil
	}
	return *revision, nil
}

// withUnaddedNames returns the children of supervisor n, with the current names of those that its start has yet to add.
func (s *State) withUnaddedNames(n sup.Name, children []sup.ChildSpec) (named []sup.ChildSpec) {
	for _, c := range children {
		if k := (sup.Key{Supervisor: n, Child: c.ID}); s.Child(k) == nil {
			c.Names, c.Supervisor = s.namesToDeclare(k, &c), s.namedSubtree(k, &c)
		}
		named = append(named, c)
	}
	return named
}

// withoutSecondForms returns the collapsed manifest m with one child per ID. An apply that converts
// between a single child, a replica set and a per-node set can stop while both exist. The form in
// last, which may be nil, is preferred.
func withoutSecondForms(m sup.Spec, last *sup.Spec) sup.Spec {
	var declared map[sup.ChildID]*sup.ChildSpec
	if last != nil {
		declared = specsByID(last)
	}
	children, places := make([]sup.ChildSpec, 0, len(m.Children)), map[sup.ChildID]int{}
	for _, c := range m.Children {
		was := declared[c.ID]
		if was == nil {
			was = &sup.ChildSpec{}
		}
		if c.Supervisor != nil {
			c.Supervisor = new(withoutSecondForms(*c.Supervisor, was.Supervisor))
		}
		if i, seen := places[c.ID]; !seen {
			places[c.ID], children = len(children), append(children, c)
		} else if c.PerNode == was.PerNode && (c.Count == nil) == (was.Count == nil) {
			children[i] = c // c has the form that last declares
		}
	}
	m.Children = children
	return m
}

// withRevisionSpecs returns the collapsed manifest last with the manual changes in m: its replica
// counts, and the additions and removals of children that no apply has attempted to change.
func withRevisionSpecs(m, last sup.Spec, attempted func(sup.ChildID) bool) sup.Spec {
	current, declared := specsByID(&m), specsByID(&last)
	var children []sup.ChildSpec
	for _, c := range last.Children {
		now := current[c.ID]
		switch {
		case attempted(c.ID):
			if now != nil && now.Count != nil && c.Count != nil {
				c.Count = now.Count
			}
			if now != nil && now.Supervisor != nil && c.Supervisor != nil {
				c.Supervisor = new(withRevisionSpecs(*now.Supervisor, *c.Supervisor, func(sup.ChildID) bool { return true }))
			}
			children = append(children, c)
		case now != nil:
			children = append(children, *now)
		}
	}
	added := slices.DeleteFunc(slices.Clone(m.Children), func(c sup.ChildSpec) bool { return declared[c.ID] != nil || attempted(c.ID) })
	last.Children = append(children, added...)
	return last
}
