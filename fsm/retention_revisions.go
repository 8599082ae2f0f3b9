package fsm

import (
	"fmt"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// maxRevisionChanges bounds revision.Changes.
const maxRevisionChanges = 10

// addRevision appends a manifest to the history, unless it equals the last one.
func (tx *txn) addRevision(t *tree, spec *sup.Spec) {
	r := &revision{Number: 1, Index: tx.index, Wall: tx.wall, By: t.By}
	changes := []sup.Change{{Action: sup.ChangeCreate}}
	if last := t.manifest(); last != nil {
		r.Number = t.lastRevision().Number + 1
		if last.Strategy == spec.Strategy {
			changes = treeDiff(last, spec)
		}
	}
	// An equivalent manifest replaces the last revision, because it may group the same children into
	// replica sets.
	if len(changes) == 0 {
		last := *t.lastRevision()
		last.setManifest(spec)
		t.Revisions = append(slices.Clone(t.oldRevisions()), &last)
		return
	}
	r.setManifest(spec)
	n := min(len(changes), maxRevisionChanges)
	r.Changes, r.More = slices.Clone(changes[:n]), len(changes)-n
	excess := max(len(t.Revisions)+1-MaxRevisions, 0)
	t.Revisions = append(slices.Clone(t.Revisions[excess:]), r)
}

// treeDiff is like Diff, but lists the changes inside a sub-supervisor instead of its restart.
func treeDiff(from, to *sup.Spec) (changes []sup.Change) {
	before, after := subtreeSpecs(from), subtreeSpecs(to)
	for _, ch := range from.Diff(*to) {
		a, b := before[ch.Child], after[ch.Child]
		if a == nil || b == nil || a.Strategy != b.Strategy || !slices.Equal(ch.Fields, []string{"supervisor"}) {
			changes = append(changes, ch)
			continue
		}
		for _, inner := range treeDiff(a, b) {
			inner.Child = nestedID(ch.Child, inner.Child)
			changes = append(changes, inner)
		}
	}
	return changes
}

// subtreeSpecs returns the specs of the direct sub-supervisors of a manifest.
func subtreeSpecs(spec *sup.Spec) map[sup.ChildID]*sup.Spec {
	subtrees := map[sup.ChildID]*sup.Spec{}
	for i := range spec.Children {
		if c := &spec.Children[i]; c.Supervisor != nil {
			subtrees[c.ID] = c.Supervisor
		}
	}
	return subtrees
}

// reconstructRevision gives a supervisor that was started before cluster version 3 its first revision.
func (tx *txn) reconstructRevision(t *tree, sv *supervisor) {
	if len(t.Revisions) > 0 {
		return
	}
	// Children added one by one are not bounded by the size of a request, but a snapshot frame is.
	if spec := tx.currentSpec(sv); specSize(&spec) <= maxFrame/4 {
		tx.addRevision(t, &spec)
	}
}

// currentSpec returns the manifest whose apply would change nothing.
func (s *State) currentSpec(sv *supervisor) sup.Spec {
	spec := *sv.record.Spec
	if sv.record.hasTemplate() {
		return spec
	}
	for c := range sv.children.All() {
		if c.isListed() {
			spec.Children = append(spec.Children, *s.specWithNames(c))
		}
	}
	if op := sv.record.Op; op != nil {
		spec.Children = append(spec.Children, op.Rest...)
	}
	return unexpanded(spec)
}

// Manifest returns a revision of a top-level supervisor, or its current specs if number is 0.
// Replicas are expanded. The result shares memory with the state and must not be modified.
func (s *State) Manifest(n sup.Name, number uint64) (sup.Spec, *sup.Problem) {
	if sv := s.supervisors.Get(n); number == 0 && TopLevel(n) == n && sv.keepsRunning() {
		return s.currentSpec(sv), nil // needs no history, so it works before the cluster is upgraded
	}
	if p := s.checkTopLevel("export", n); p != nil {
		return sup.Spec{}, p
	}
	sv, t := s.supervisors.Get(n), s.trees.Get(n)
	switch {
	case t == nil:
		return sup.Spec{}, notRetained(n)
	case number > 0:
		if i := slices.IndexFunc(t.Revisions, func(r *revision) bool { return r.Number == number }); i >= 0 {
			return *t.Revisions[i].manifest(), nil
		}
		return sup.Spec{}, &sup.Problem{Code: sup.CodeNotRetained, Supervisor: n, Detail: fmt.Sprintf(
			"supervisor %q has no revision %d; `supnode sup history %s` lists the retained revisions", n, number, n)}
	case sv.record.stopping():
		return sup.Spec{}, s.supervisorStopped(sv.record)
	case sv.record.Status != sup.StatusStopped:
		return s.currentSpec(sv), nil
	case t.Stopped.hasTemplate():
		return *t.Stopped.Spec, nil
	}
	return unexpanded(t.retainedSpec()), nil
}
