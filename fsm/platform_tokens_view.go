package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// AppSpecs returns the specs of each selected app that are in effect, or that can take effect without a new manifest.
// That includes the specs of stopped apps. Children that share a spec yield it once.
// The specs are immutable, so the caller may read them after its view has ended.
func (s *State) AppSpecs(selected func(app sup.Name) bool) map[sup.Name][]NamedSpec {
	apps, seen := map[sup.Name][]NamedSpec{}, map[NamedSpec]bool{}
	add := func(app sup.Name, held heldSpec) {
		named := NamedSpec{Supervisor: held.of, Manifest: held.manifest, Spec: held.spec}
		if seen[named] {
			return
		}
		seen[named] = true
		if held.child != nil {
			named.Child = held.child.Key.Child
		}
		apps[app] = append(apps[app], named)
	}
	for sv := range s.supervisors.All() {
		app := TopLevel(sv.record.Name)
		if !selected(app) {
			continue
		}
		if _, known := apps[app]; !known {
			apps[app] = nil
		}
		if sv.record.Status == sup.StatusStopped {
			continue
		}
		for held := range sv.specs(childSpecs | nextManifest | unaddedSpecs | queuedManifests | queuedChildren | ownManifest) {
			add(app, held)
		}
	}
	for t := range s.trees.All() {
		if !selected(t.Name) {
			continue
		}
		for held := range t.specs(pendingManifest | retainedSpecs | lastRevision) {
			if hasEnded := t.Stopped != nil && slices.Contains(t.Stopped.Ended, held.child); !hasEnded {
				add(t.Name, held)
			}
		}
	}
	return apps
}

// NamedSpec is a manifest or the spec of a child, with its place in a tree.
type NamedSpec struct {
	Supervisor sup.Name       // which the manifest describes, or which has the child
	Child      sup.ChildID    // empty unless a record holds Spec, whose own ID may then be missing
	Manifest   *sup.Spec      // nil for a child
	Spec       *sup.ChildSpec // nil for a manifest
}
