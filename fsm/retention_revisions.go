package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// maxRevisionChanges bounds revision.Changes.
const maxRevisionChanges = 10

// addRevision appends a manifest to the history, unless it equals the last one.
func (tx *txn) addRevision(t *tree, spec *sup.Spec) {
	r := &revision{Number: 1, Index: tx.index, Wall: tx.wall, By: t.By}
	changes := []sup.Change{{Action: sup.ChangeCreate}}
	if last := t.manifest(); last != nil {
		r.Number += t.Revisions[len(t.Revisions)-1].Number
		if last.Strategy == spec.Strategy {
			changes = treeDiff(last, spec)
		}
	}
	if len(changes) == 0 { // keep the new spelling, which may add replica sets
		last := *t.Revisions[len(t.Revisions)-1]
		last.setManifest(spec)
		t.Revisions = append(slices.Clone(t.oldRevisions()), &last)
		return
	}
	r.setManifest(spec)
	n := min(len(changes), maxRevisionChanges)
	r.Changes, r.More = slices.Clone(changes[:n]), len(changes)-n
	t.Revisions = append(slices.Clone(t.Revisions[max(len(t.Revisions)+1-MaxRevisions, 0):]), r)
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

// treeApplying notes the manifest of an apply that begins.
func (tx *txn) treeApplying(sv *supervisor, spec sup.Spec, by string) {
	if t := tx.editTree(sv.record.Name); t != nil {
		tx.reconstructRevision(t, sv)
		t.Pending, t.By = &spec, by
	}
}

// noteAttempted adds the children that an apply of the expanded manifest spec changes to Attempted.
func (tx *txn) noteAttempted(sv *supervisor, spec *sup.Spec, changes []sup.Change) {
	t := tx.editTree(sv.record.Name)
	if t == nil || !tx.has(feature.DerivedVersions) {
		return
	}
	if sv.record.simple() { // children that start during the apply get its template too
		t.Attempted = []sup.ChildID{""}
		return
	}
	changed := make(map[sup.ChildID]bool, len(changes))
	for _, ch := range changes {
		changed[ch.Child] = true
	}
	var ids []sup.ChildID
	note := func(c *sup.ChildSpec, changed bool) {
		if id := c.ManifestID(); (changed || t.attempted(id)) && (len(ids) == 0 || ids[len(ids)-1] != id) {
			ids = append(ids, id)
		}
	}
	for _, m := range []*sup.Spec{spec, t.manifest()} {
		for i := 0; m != nil && i < len(m.Children); i++ {
			note(&m.Children[i], changed[m.Children[i].ID])
		}
	}
	for c := range sv.children.All() { // a single child that neither manifest lists was added manually
		note(c.Spec, changed[c.Key.Child] && c.Spec.ReplicaOf != "")
	}
	slices.Sort(ids)
	t.Attempted = slices.Compact(ids)
}

// treeApplied notes the end of an apply.
func (tx *txn) treeApplied(n sup.Name, succeeded bool) {
	if t := tx.editTree(n); t != nil {
		tx.finishManifest(t, succeeded)
	}
}

// treeScaled notes the end of an apply that scales a set. It is no release: its manifest may contain
// part of a failed one, and only the checkpoints of the removed replicas are obsolete.
func (tx *txn) treeScaled(n sup.Name, set sup.Key, succeeded bool) {
	t := tx.editTree(n)
	if t == nil {
		return
	}
	tx.finishManifest(t, false)
	if succeeded && t.detached.orphanBytes > 0 {
		t.detached.takeIf(func(d *detachedCheckpoint) bool { return d.Orphan && belongsToSet(d.Key, set) })
	}
}

// belongsToSet reports whether k is a replica of a set or a descendant of one.
func belongsToSet(k, set sup.Key) bool {
	rest, ok := strings.CutPrefix(k.String(), set.String()+".")
	number, _, _ := strings.Cut(rest, "/")
	return ok && strings.Trim(number, "0123456789") == ""
}

// finishManifest ends a start or an apply. Only success deletes the checkpoints of omitted children.
func (tx *txn) finishManifest(t *tree, succeeded bool) {
	if succeeded && t.Pending != nil { // nil if the operation began before the upgrade to version 3
		tx.addRevision(t, t.Pending)
		tx.pruneLegacyDefaults(t)
		t.Attempted = nil
	}
	tx.orphanUnexpected(t)
	if succeeded && !t.Keeping && t.detached.orphanBytes > 0 {
		declared := t.addExpected(keySet{}, t.Name, t.Pending) // may include a child whose start_child has failed
		t.detached.takeIf(func(d *detachedCheckpoint) bool {
			remains := declared[d.Key] || d.isKeyOf(t.Pending)
			return d.Orphan && (!remains || tx.Child(d.Key) != nil)
		})
	}
	t.Pending = nil
}

// currentSpec returns the manifest whose apply would change nothing.
func (s *State) currentSpec(sv *supervisor) sup.Spec {
	spec := *sv.record.Spec
	if sv.record.simple() {
		return spec
	}
	for c := range sv.children.All() {
		if c.Why != WhyTerminate {
			spec.Children = append(spec.Children, *s.asNamed(c))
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
	if sv := s.supervisors.Get(n); number == 0 && topLevel(n) == n && sv.keepsRunning() {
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
	case t.Stopped.simple():
		return *t.Stopped.Spec, nil
	}
	return unexpanded(t.retainedSpec()), nil
}

// pruneLegacyDefaults drops the marks that a successful manifest has no use for, so that a later child
// with the same ID gets the current defaults.
func (tx *txn) pruneLegacyDefaults(t *tree) {
	if len(t.LegacyDefaults) == 0 {
		return
	}
	var kept []sup.Key
	for k, spec := range t.Pending.Workers(t.Name, sup.DeclaredWorkers) {
		if hasRouteAndVolume(spec) && slices.Contains(t.LegacyDefaults, k) {
			kept = append(kept, k)
		}
	}
	t.LegacyDefaults = kept
}
