package fsm

import (
	"cmp"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A checkpoint belongs to a path in the tree, not to a child record. Records are dropped by subtree
// restarts, applies and stops; the checkpoint is then detached, and the next record at the same path
// attaches it again. Deleting a checkpoint is always an explicit step, taken when the child cannot return.

// detachCheckpoint moves the checkpoint of the editable child c to its tree.
func (tx *txn) detachCheckpoint(sv *supervisor, c *Child) {
	if c.Kept == nil {
		return
	}
	t := tx.editTree(TopLevel(c.Key.Supervisor))
	if t == nil {
		return
	}
	d := &detachedCheckpoint{Key: c.Key, Kept: c.Kept}
	if d.isTentative() && !tx.isFirstStart(c) {
		d.Kept = d.Kept.settled()
	}
	if tx.has(feature.LastingState) && !sv.record.isGenerated(c.Key.Child) {
		d.Behavior = c.Spec.Behavior
	}
	t.detached.put(d)
	sv.kept -= c.Kept.size()
	c.Kept = nil
}

// disposeState decides about the detached state at and below the path of the dropped child c. Unless it is
// deleted or retained here, it waits for the next record at that path, or for the end of the apply.
func (tx *txn) disposeState(sv *supervisor, c *Child) {
	lasts := tx.has(feature.LastingState)
	if lasts && !c.Started() && !sv.record.stopping() {
		tx.discardTentative(c)
	}
	switch {
	case c.KeepsData:
		tx.retainAt(c)
	case c.Final:
		tx.announce(deletion{c.Key, causeRemoved, c})
		tx.deleteCheckpoints(c)
	case !c.Undeclared || tx.detachRecord(sv, c):
	case lasts:
		tx.retainAt(c)
	default:
		tx.deleteCheckpoints(c)
	}
}

// detachRecord keeps the record of a dropped dynamic child if it returns with its sub-supervisor, and
// reports whether it does.
func (tx *txn) detachRecord(sv *supervisor, c *Child) bool {
	t := tx.editTree(TopLevel(c.Key.Supervisor))
	if !tx.returns(t, startNested, sv.record, c) {
		return false
	}
	t.detached.setRecord(c.Key, tx.detachedRecord(sv, c))
	return true
}

// attachCheckpoint gives the editable child c the checkpoint stored at its path. A supervisor has
// none: if it replaces a worker, the worker's checkpoint is detached in case the apply is reverted.
func (tx *txn) attachCheckpoint(sv *supervisor, c *Child) {
	if c.IsSupervisor() {
		tx.detachCheckpoint(sv, c)
		if t := tx.trees.Get(TopLevel(c.Key.Supervisor)); t != nil && t.detached.records[c.Key.Supervisor][c.Key.Child] != nil {
			tx.editTree(t.Name).detached.setRecord(c.Key, nil)
		}
	} else if t := tx.editTree(TopLevel(c.Key.Supervisor)); t != nil && c.Kept == nil {
		c.Kept = t.detached.take(c.Key).settled()
		sv.kept += c.Kept.size()
		tx.claimCheckpoint(sv, c)
	}
}

// deleteCheckpoints deletes the checkpoints of a dropped child and of its subtree.
func (tx *txn) deleteCheckpoints(c *Child) {
	t := tx.editTree(TopLevel(c.Key.Supervisor))
	if t == nil {
		return
	}
	t.detached.take(c.Key)
	if c.IsSupervisor() {
		sub := c.Key.Supervisor.Sub(c.Key.Child)
		t.detached.takeIf(func(d *detachedCheckpoint) bool { return within(d.Key.Supervisor, sub) })
		t.removed.deleteUnclaimedWithin(sub)
	}
}

// markFinal decides what becomes of the checkpoints of a stopping supervisor's children. A child that no
// restart or resume brings back is marked Final, and loses them. A dynamic child of a sub-supervisor is
// marked Undeclared, and detachRecord decides once it has stopped.
func (tx *txn) markFinal(sv *supervisor) {
	t := tx.trees.Get(TopLevel(sv.record.Name))
	if t == nil {
		return
	}
	nested := sv.record.Name != t.Name
	declared := tx.declaredBy(t, sv)
	for c := range sv.children.All() {
		// A start that is undone restores the retained children, even if it has made them temporary.
		temporary := c.Spec.Restart == sup.Temporary && !t.continuesWithManifest()
		switch {
		case c.Why != WhyTerminate && (!nested && !temporary || declared(c.Key)):
			// The child can return, so it keeps its checkpoint.
		case c.Why != WhyTerminate && !temporary && tx.has(feature.SavedState):
			tx.editChild(sv, c).Undeclared = true
		default:
			tx.editChild(sv, c).Final = true
		}
	}
}

// declaredBy returns a function that reports whether a manifest declares a child of sv. The parent's
// spec of sv is not enough: an unfinished or failed apply may have removed the child from it.
func (s *State) declaredBy(t *tree, sv *supervisor) func(sup.Key) bool {
	var inParent, inManifests keySet
	if _, parent := s.parent(sv.record.Name); parent != nil {
		inParent = keySet{}.add(sv.record.Name, parent.Spec.Supervisor)
	}
	return func(k sup.Key) bool {
		if inManifests == nil && !inParent[k] && !sv.record.hasTemplate() { // expanding the manifest is costly
			n := sv.record.Name
			inManifests = keySet{}.add(n, nestedSpec(t.manifest(), n)).add(n, nestedSpec(t.Pending, n))
		}
		return inParent[k] || inManifests[k]
	}
}

// expectedInSubtrees returns the children that restarts of the sub-supervisors of t would create.
func (s *State) expectedInSubtrees(t *tree) keySet {
	expected := keySet{}
	var visit func(*supervisor)
	visit = func(sv *supervisor) {
		for c := range sv.children.All() {
			if !c.IsSupervisor() {
				continue
			}
			name := c.Key.Supervisor.Sub(c.Key.Child)
			t.addExpected(expected, name, c.Spec.Supervisor)
			if c.Phase != Unplaced {
				visit(s.supervisors.Get(name))
			}
		}
	}
	visit(s.supervisors.Get(t.Name))
	return expected
}

// orphanUnexpected marks a detached checkpoint as an orphan, which may be evicted, if no restart of a
// sub-supervisor would attach it again. Keys move to tree.removed instead (edit_removed_keys.go), and from
// version 12 on so do all checkpoints. Only the records of sub-supervisors then become orphans.
func (tx *txn) orphanUnexpected(t *tree) {
	if t.detached.Len() == 0 {
		return
	}
	expected := tx.expectedInSubtrees(t)
	unexpected := func(d *detachedCheckpoint) bool { return !expected[d.Key] || tx.Child(d.Key) != nil }
	tx.retainKeys(t, unexpected)
	tx.retainCheckpoints(t, unexpected)
	for _, d := range ordered.Copy(&t.detached.Map) {
		next := *d
		next.Orphan = unexpected(d)
		if next.Orphan {
			t.setOrphanedAt(tx.index)
		}
		if next.Orphan || d.Orphan && tx.has(feature.SavedState) {
			t.detached.put(&next)
		}
	}
}

// startChildFailed retains the state that a dropped child had inherited before its first start failed. During an
// apply, that is left to the end of the apply. Before version 12, only the keys below it are retained, and its
// checkpoints are deleted unless the last revision declares the child.
func (tx *txn) startChildFailed(sv *supervisor, c *Child) {
	tx.announce(deletion{c.Key, causeFirstStart, c})
	if !sv.record.applying() {
		tx.retainKeysBelow(c)
	}
	switch t := tx.editTree(TopLevel(c.Key.Supervisor)); {
	case t == nil || t.detached.Len() == 0 || sv.record.applying():
	case tx.has(feature.LastingState):
		tx.retainCheckpointsAt(c)
	case len(t.Revisions) == 0 || !declares(t.Name, t.manifest().Children, c.Key):
		tx.deleteCheckpoints(c)
	case tx.Supervisor(t.Name).Op == nil:
		tx.orphanUnexpected(t)
	}
}

// Checkpoint returns the checkpoint of a child, or nil if it has none. The child's supervisor may be
// stopped, restarting or removed.
func (s *State) Checkpoint(k sup.Key) (*Kept, *sup.Problem) {
	if c := s.Child(k); c != nil {
		return c.Kept, nil
	}
	if t := s.trees.Get(TopLevel(k.Supervisor)); t != nil {
		if d := cmp.Or(t.detached.Get(k), t.removed.find(k)); d != nil {
			return d.Kept, nil
		}
		for _, c := range t.retained {
			if declares(t.Name, []sup.ChildSpec{*c.Spec}, k) {
				return nil, nil
			}
		}
	}
	return nil, s.NoChild(k)
}

// forgetDetached handles a Checkpoint command for a child that has no record. Only an operator's
// delete is allowed.
func (tx *txn) forgetDetached(k *Checkpoint) Result {
	if !k.Forget || !k.Inc.IsZero() { // an operator's command has no incarnation
		return refused(tx.NoChild(k.Key))
	}
	if _, p := tx.Checkpoint(k.Key); p != nil {
		return refused(p)
	}
	tx.announce(deletion{path: k.Key, cause: causeRequested})
	t := tx.editTree(TopLevel(k.Key.Supervisor))
	t.detached.forget(k.Key)
	t.shelved.forget(k.Key)
	t.removed.deleteKey(k.Key)
	return Result{Status: OK}
}

// editTree returns the tree of the top-level supervisor n, or nil, and has its size recounted at
// the end of the entry.
func (tx *txn) editTree(n sup.Name) *tree {
	t := tx.trees.Get(n)
	tx.edited.add(n, tx.rev)
	if last := len(tx.editedTrees) - 1; t != nil && (last < 0 || tx.editedTrees[last] != t) {
		tx.editedTrees = append(tx.editedTrees, t)
	}
	return t
}

// ensureTree is editTree, but creates a missing tree if the cluster version allows it.
func (tx *txn) ensureTree(n sup.Name) *tree {
	if tx.has(feature.RetainedTrees) && tx.trees.Get(n) == nil {
		ordered.Add(&tx.trees, &tree{treeHeader: treeHeader{Name: n}})
		tx.markEdited(n)
	}
	return tx.editTree(n)
}

func (tx *txn) dropTree(n sup.Name) {
	if t := tx.trees.Get(n); t != nil {
		tx.evictable -= t.counted
		ordered.Delete(&tx.trees, n)
		tx.edited.add(n, tx.rev)
	}
}

// markEdited changes the etag of the tree that contains n.
func (tx *txn) markEdited(n sup.Name) {
	if t := tx.trees.Get(TopLevel(n)); t != nil {
		t.Edit = sup.Incarnation{Gen: tx.gen, Index: tx.index}
	}
}

// markChildEdited is markEdited for the addition or removal of a child of n. No export lists a one-off command.
func (tx *txn) markChildEdited(n sup.Name, child *sup.ChildSpec) {
	if !child.OneOff {
		tx.markEdited(n)
	}
}
