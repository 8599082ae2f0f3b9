package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// CheckpointWarnings reports the checkpoints that an apply of spec would delete, and the keys that it would remove.
func (s *State) CheckpointWarnings(spec *sup.Spec) []string {
	t := s.trees.Get(spec.Name)
	if t == nil {
		return nil
	}
	if s.Supervisor(spec.Name).Status != sup.StatusStopped {
		var subtrees []sup.ChildSpec
		for c := range s.supervisors.Get(spec.Name).children.All() {
			if c.IsSupervisor() {
				subtrees = append(subtrees, *c.Spec)
			}
		}
		return s.removedKeyWarnings(spec.Name, subtrees, spec.Children)
	}
	// The supervisor is stopped, so the apply would start it.
	mode := startNew
	if s.has(feature.SavedState) {
		plan, _ := s.planStart(t, startApply, spec) // admission reports the problem
		mode, spec = startApply, &plan.spec
	}
	var warnings []string
	lost := s.discardedBy(t, mode, s.expanded(spec))
	if s.has(feature.RetainedKeys) {
		// A checkpoint with a Record belongs to a key or to its sub-supervisor. Keys are retained, and get
		// their own warning.
		lost = slices.DeleteFunc(lost, func(d *detachedCheckpoint) bool { return d.Record != nil })
		warnings = s.removedKeyWarnings(spec.Name, t.retainedSpec().Children, spec.Children)
	}
	if len(lost) > 0 {
		warnings = append(warnings, fmt.Sprintf("starting the stopped supervisor %s from a manifest deletes %d of its checkpoints; "+
			"to keep them, resume it with `supnode restart`", spec.Name, len(lost)))
	}
	return warnings
}

// removedKeyWarnings names the sub-supervisors in old that next omits although their keys have state.
// The plan of an apply lists no keys, so renaming a sub-supervisor would otherwise look harmless.
func (s *State) removedKeyWarnings(n sup.Name, old, next []sup.ChildSpec) (warnings []string) {
	remaining := map[sup.ChildID][]sup.ChildSpec{}
	for i := range next {
		if c := &next[i]; c.Supervisor != nil {
			remaining[c.ID] = c.Supervisor.Children
		}
	}
	for i := range old {
		c := &old[i]
		if c.Supervisor == nil {
			continue
		}
		sub := n.Sub(c.ID)
		children, remains := remaining[c.ID]
		switch template := c.Supervisor.ChildTemplate; {
		case remains || template == nil || !s.hasKeysWithState(sub):
		case s.has(feature.RetainedKeys):
			warnings = append(warnings, templateID{path: sub, behavior: template.Behavior}.warning())
		default:
			warnings = append(warnings, fmt.Sprintf(
				"removing the supervisor %s deletes the saved state of its keys, which a rollback does not restore", sub))
		}
		warnings = append(warnings, s.removedKeyWarnings(sub, c.Supervisor.Children, children)...)
	}
	return warnings
}
