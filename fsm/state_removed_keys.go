package fsm

import (
	"cmp"
	"fmt"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// In this file, a key is a child of a template whose ID its caller chose. Removed or retained keys are
// those whose sub-supervisor is gone (edit_removed_keys.go).

// maxRetainedKeys bounds Info.RetainedKeys.
const maxRetainedKeys = 100

// startsAnew reports whether t is in a start that asked for a new supervisor. Its removed keys do not
// return, and are deleted if the start succeeds.
func (s *State) startsAnew(t *tree) bool {
	rec := s.Supervisor(t.Name)
	return rec != nil && rec.starting() && !t.continues()
}

// removedKeysOf returns the removed keys that return if sub-supervisor n starts from spec, or nil.
func (s *State) removedKeysOf(n sup.Name, spec *sup.Spec) *removedTemplate {
	t := s.trees.Get(topLevel(n))
	if t == nil || spec.Strategy != sup.SimpleOneForOne || s.startsAnew(t) {
		return nil
	}
	return t.removed.Get(templateID{n, spec.ChildTemplate.Behavior})
}

// holdsKeys reports whether the stopped tree t has a key with state.
func (s *State) holdsKeys(t *tree) bool {
	for d := range t.detached.All() {
		if d.isKey() && s.hasState(t, d.Key) {
			return true
		}
	}
	return t.removed.Len() > 0 || t.Stopped.hasTemplate() && slices.ContainsFunc(t.retained, func(c *Child) bool {
		return !c.Spec.ID.IsGenerated() && s.hasState(t, sup.Key{Supervisor: t.Name, Child: c.Spec.ID})
	})
}

// stoppedWithKeys reports whether n is a stopped supervisor that is never evicted.
func (s *State) stoppedWithKeys(n sup.Name) bool {
	t := s.trees.Get(n)
	return t != nil && t.HasKeys
}

// evictableStopped returns the stopped supervisors that count towards MaxStopped, oldest first.
func (s *State) evictableStopped() []sup.Name {
	return slices.DeleteFunc(slices.Clone(s.stopped), s.stoppedWithKeys)
}

// countSupervisors returns the number of supervisors that count towards maxSupervisors. It omits the
// stopped supervisor top, which a start would replace.
func (s *State) countSupervisors(top sup.Name) int {
	count := s.running
	for _, n := range s.stopped {
		if n != top && s.stoppedWithKeys(n) {
			count++
		}
	}
	return count
}

// RetainedKeys describes the largest removed supervisors at or below n whose keys are retained.
func (s *State) RetainedKeys(n sup.Name) (list []sup.RetainedKeys) {
	t := s.trees.Get(topLevel(n))
	if t == nil {
		return nil
	}
	for r := range t.removed.All() {
		if within(r.id.path, n) {
			list = append(list, sup.RetainedKeys{Supervisor: r.id.path, Behavior: r.id.behavior, Keys: r.keys.Len(), Bytes: r.keys.bytes})
		}
	}
	slices.SortStableFunc(list, func(a, b sup.RetainedKeys) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return list[:min(len(list), maxRetainedKeys)]
}

// RetainedKeyWarnings returns a warning for each removed supervisor in the tree of n whose keys are retained.
func (s *State) RetainedKeyWarnings(n sup.Name) (warnings []string) {
	if t := s.trees.Get(topLevel(n)); t != nil {
		for r := range t.removed.All() {
			warnings = append(warnings, r.id.warning())
		}
	}
	return warnings
}

func (id templateID) warning() string {
	return fmt.Sprintf("the keys of the removed supervisor %s are retained, and return when a template with the behavior %q "+
		"starts there; `supnode rm %[1]s` deletes everything at that path", id.path, id.behavior)
}

// UnevictableUsage measures what is never evicted: the stopped supervisors whose keys have state, and the
// keys of removed supervisors. It also names the largest of them.
func (s *State) UnevictableUsage() (bytes int64, stopped int, largest sup.Name) {
	var most int64
	add := func(n sup.Name, size int64) {
		bytes += size
		if size > most {
			largest, most = n, size
		}
	}
	for t := range s.trees.All() {
		if t.HasKeys {
			stopped++
			add(t.Name, t.detached.bytes-t.detached.orphanBytes+t.retainedBytes)
		}
		for r := range t.removed.All() {
			add(r.id.path, r.keys.bytes)
		}
	}
	return bytes, stopped, largest
}
