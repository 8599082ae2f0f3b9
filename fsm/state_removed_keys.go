package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// In this file, a key is a child of a template whose ID its caller chose. Removed or retained keys are
// those whose sub-supervisor is gone (edit_removed_keys.go).

// maxRetainedKeys bounds Info.RetainedKeys.
const maxRetainedKeys = 100

// startsAnew reports whether t is in a start that asked for a new supervisor. Its removed keys do not
// return, and are deleted if the start succeeds. From version 12 on, no start does that.
func (s *State) startsAnew(t *tree) bool {
	rec := s.Supervisor(t.Name)
	return rec != nil && rec.starting() && !t.continues() && !s.has(feature.LastingState)
}

// removedKeysOf returns the removed keys that return if sub-supervisor n starts from spec, or nil.
func (s *State) removedKeysOf(n sup.Name, spec *sup.Spec) *removedTemplate {
	t := s.trees.Get(TopLevel(n))
	if t == nil || spec.Strategy != sup.SimpleOneForOne || s.startsAnew(t) {
		return nil
	}
	return t.removed.Get(templateID{path: n, behavior: spec.ChildTemplate.Behavior})
}

// holdsKeys reports whether the stopped tree t has state that must not be evicted.
func (s *State) holdsKeys(t *tree) bool {
	for d := range t.detached.All() {
		if s.isLasting(t, d) {
			return true
		}
	}
	return t.removed.Len() > 0 || s.retainedKeyWithState(t) != nil
}

// isLasting reports whether d is state that only a request may delete. Before version 12, only keys have that.
func (s *State) isLasting(t *tree, d *detachedCheckpoint) bool {
	if !s.has(feature.LastingState) {
		return d.isKey() && s.hasState(t, d.Key)
	}
	return d.Kept.isState() || d.isKey() && (d.Record.hasRecordedArgs() || s.hasState(t, d.Key))
}

// retainedKeyWithState returns a key with state that the stopped tree t has at its top level, or nil.
func (s *State) retainedKeyWithState(t *tree) *Child {
	if !t.Stopped.hasTemplate() {
		return nil
	}
	for _, c := range t.retained {
		if !c.Spec.ID.IsGenerated() && s.childHasState(t, t.Stopped, c) {
			return c
		}
	}
	return nil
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
	if s.has(feature.LastingState) { // retained state causes no refusal
		return count
	}
	for _, n := range s.stopped {
		if n != top && s.stoppedWithKeys(n) {
			count++
		}
	}
	return count
}

// RetainedKeys describes the largest removed supervisors at or below n whose keys are retained.
func (s *State) RetainedKeys(n sup.Name) []sup.RetainedKeys {
	return s.retainedKeys(n, anyPath)
}

func anyPath(sup.Name) bool { return true }

// RetainedAt is like the lists of Info(n), but has only what is at or below a path or one of its replicas.
func (s *State) RetainedAt(n, path sup.Name) ([]sup.RetainedKeys, []sup.RetainedCheckpoints) {
	selected := func(other sup.Name) bool {
		rest, isBelow := strings.CutPrefix(string(other), string(path))
		suffix, _, _ := strings.Cut(rest, "/")
		set, _ := splitReplicaID(sup.ChildID(string(path) + suffix))
		return isBelow && (suffix == "" || string(set) == string(path))
	}
	return s.retainedKeys(n, selected), s.retainedCheckpoints(n, selected)
}

func (s *State) retainedKeys(n sup.Name, selected func(sup.Name) bool) (list []sup.RetainedKeys) {
	t := s.trees.Get(TopLevel(n))
	if t == nil {
		return nil
	}
	for r := range t.removed.All() {
		if !r.id.unclaimed && within(r.id.path, n) && selected(r.id.path) {
			list = append(list, sup.RetainedKeys{Supervisor: r.id.path, Behavior: r.id.behavior, Keys: r.keys.Len(), Bytes: r.keys.bytes})
		}
	}
	slices.SortStableFunc(list, func(a, b sup.RetainedKeys) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return list[:min(len(list), maxRetainedKeys)]
}

// maxNamedChildren bounds RetainedCheckpoints.Children.
const maxNamedChildren = 10

// retainedCheckpoints describes the largest groups of unclaimed checkpoints at or below n that have a
// selected path. It names only such children.
func (s *State) retainedCheckpoints(n sup.Name, selected func(sup.Name) bool) (list []sup.RetainedCheckpoints) {
	t := s.trees.Get(TopLevel(n))
	if t == nil {
		return nil
	}
	for r := range t.removed.All() {
		if !r.id.unclaimed || !within(r.id.path, n) {
			continue
		}
		if ids := r.firstIDs(selected); len(ids) > 0 {
			list = append(list, sup.RetainedCheckpoints{
				Supervisor: r.id.path, Behavior: r.id.behavior, Children: ids, Count: r.keys.Len(), Bytes: r.keys.bytes,
			})
		}
	}
	slices.SortStableFunc(list, func(a, b sup.RetainedCheckpoints) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return list[:min(len(list), maxRetainedKeys)]
}

// firstIDs returns the IDs of up to maxNamedChildren children at the selected paths.
func (r *removedTemplate) firstIDs(selected func(sup.Name) bool) (ids []sup.ChildID) {
	for d := range r.keys.All() {
		if len(ids) == maxNamedChildren {
			break
		}
		if selected(r.id.path.Sub(d.Key.Child)) {
			ids = append(ids, d.Key.Child)
		}
	}
	return ids
}

// RetainedKeyWarnings returns a warning for each supervisor in the tree of n whose keys or checkpoints are retained.
func (s *State) RetainedKeyWarnings(n sup.Name) (warnings []string) {
	if t := s.trees.Get(TopLevel(n)); t != nil {
		for r := range t.removed.All() {
			switch rec := s.Supervisor(r.id.path); {
			case !r.id.unclaimed:
				warnings = append(warnings, r.id.warning())
			case rec == nil || !rec.hasTemplate(): // otherwise its keys have finished by themselves
				warnings = append(warnings, r.unclaimedWarning())
			}
		}
	}
	return warnings
}

func (r *removedTemplate) unclaimedWarning() string {
	first, others := r.id.path.Sub(r.firstIDs(anyPath)[0]), ""
	if more := r.keys.Len() - 1; more > 0 {
		others = fmt.Sprintf(", as is that of %d more in %s", more, r.id.path)
	}
	return fmt.Sprintf("the saved state of the removed child %s is retained%s; it returns with a child that has the same path "+
		"and behavior, and `supnode rm --yes %[1]s` deletes it", first, others)
}

func (id templateID) warning() string {
	return fmt.Sprintf("the keys of the removed supervisor %s are retained, and return when a template with the behavior %q "+
		"starts there; `supnode rm --yes %[1]s` deletes everything at that path", id.path, id.behavior)
}

// UnevictableUsage measures what is never evicted: the stopped supervisors with state, and the state of removed
// children. It also returns the path of the largest of them.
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
			if r.id.unclaimed { // the supervisor may be running, so its own path must not be offered for deletion
				add(r.id.path.Sub(r.firstIDs(anyPath)[0]), r.keys.bytes)
			} else {
				add(r.id.path, r.keys.bytes)
			}
		}
	}
	return bytes, stopped, largest
}
