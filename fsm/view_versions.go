package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// mixedVersions reports whether applies that did not succeed have left children of a top-level
// supervisor with other specs than its last revision gives them. Replica counts are ignored,
// because scaling changes them without a revision.
func (s *State) mixedVersions(sv *supervisor) bool {
	rec, t := sv.record, s.trees.Get(sv.record.Name)
	switch {
	case rec.Status == sup.StatusStopped:
		return false
	case rec.Mixed:
		return true
	case t == nil || len(t.Attempted) == 0 || len(t.Revisions) == 0 || rec.stopping():
		return false
	case rec.applying() && rec.Op.Scaled == nil, rec.starting() && t.startMode() != startResume: // it is too early to tell
		return false
	}
	last, err := t.manifest().Collapsed()
	if err != nil { // it was reconstructed from replicas that differed
		return true
	}
	current := *rec.Spec
	for c := range sv.children.All() {
		if c.isListed() {
			current.Children = append(current.Children, *c.LatestSpec())
		}
	}
	if rec.starting() {
		current.Children = append(current.Children, rec.Op.Rest...)
	}
	return s.departs(rec.Name, &current, &last, t.attempted)
}

// departs reports whether supervisor n differs from its declaration. have is its current manifest,
// expanded, and want is the declared manifest, collapsed. Only the children for which concerns is true are
// compared.
func (s *State) departs(n sup.Name, have, want *sup.Spec, concerns func(sup.ChildID) bool) bool {
	if have.Strategy != want.Strategy {
		return true
	}
	if want.ChildTemplate != nil {
		return len(have.ChildTemplate.RestartFields(*want.ChildTemplate)) > 0 || s.hasOtherTemplate(n, want.ChildTemplate)
	}
	declared, present := specsByID(want), map[sup.ChildID]bool{}
	for i := range have.Children {
		c := &have.Children[i]
		id := c.ManifestID()
		present[id] = true
		if concerns(id) && s.childDeparts(n, *c, declared[id]) {
			return true
		}
	}
	for _, set := range have.EmptySets {
		present[set.Spec.ID] = true
	}
	return slices.ContainsFunc(want.Children, func(c sup.ChildSpec) bool {
		expected := c.Restart != sup.Temporary && (c.Count == nil || *c.Count > 0)
		return expected && !present[c.ID] && concerns(c.ID)
	})
}

// childDeparts reports whether the child c differs from its declaration, which is nil if the manifest has
// none.
func (s *State) childDeparts(n sup.Name, c sup.ChildSpec, declared *sup.ChildSpec) bool {
	// A replica must be declared as a set, and any other child must not be.
	if declared == nil || (c.ReplicaOf != "") != (declared.Count != nil || declared.PerNode) {
		return true
	}
	want := *declared
	want.Count = nil
	if c.PerNode {
		c.Selector = nil // the expansion has added this selector to pin the member to its node
	} else if c.ReplicaOf != "" && want.Port != 0 {
		want.Port += replicaNumber(&c) - 1
	}
	if c.Supervisor != nil && want.Supervisor != nil {
		if s.keepsAddedChild(n.Sub(c.ID), want.Supervisor) {
			return true
		}
		if s.departs(n.Sub(c.ID), c.Supervisor, want.Supervisor, func(sup.ChildID) bool { return true }) {
			return true
		}
		if c.ReplicaOf != "" { // the sets inside a replica cannot be scaled, so their counts matter
			if tree, err := c.Supervisor.Collapsed(); err != nil || len(want.Supervisor.Diff(tree)) > 0 {
				return true
			}
		}
		c.Supervisor, want.Supervisor = nil, nil
	}
	return len(c.RestartFields(want)) > 0
}

// keepsAddedChild reports whether the sub-supervisor n has a child that want lacks, after a failed apply. An ordered
// start that continues after the failure adds such children without changing the spec in the parent.
func (s *State) keepsAddedChild(n sup.Name, want *sup.Spec) bool {
	sv := s.supervisors.Get(n)
	if sv == nil || !sv.record.Partial || !sv.record.Spec.Strategy.InOrder() || sv.record.stopping() {
		return false
	}
	declared := specsByID(want)
	for c := range sv.children.All() {
		if c.isListed() && declared[c.Spec.ManifestID()] == nil {
			return true
		}
	}
	return false
}

// hasOtherTemplate reports whether a child of the simple_one_for_one supervisor n was made from
// another template.
func (s *State) hasOtherTemplate(n sup.Name, template *sup.ChildSpec) bool {
	sv := s.supervisors.Get(n)
	if sv == nil || !sv.record.hasTemplate() {
		return false
	}
	_, record := s.parent(n)
	if s.findUpwards(record, func(c *Child) bool { return c.Phase == Stopping }) != nil {
		return false // its children end, or return with the current template
	}
	for c := range sv.children.All() {
		if c.passive() || c.Why == WhyTerminate {
			continue
		}
		if len(c.Spec.RestartFields(template.Make(c.Key.Child, sv.ownArgs(c)))) > 0 {
			return true
		}
	}
	return false
}
