package fsm

import (
	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// In this file, a key is a child of a template whose ID its caller chose, such as shop/accounts/alice. The
// type sup.Key and the fields named Key are something else: the path of any child. While the
// sub-supervisor of a key is down, the key's record and checkpoint are in tree.detached. If no
// sub-supervisor would bring the key back, it is retained, which means that it moves to tree.removed.
// There neither an apply nor an eviction deletes it. The key moves back to tree.detached when a template
// with its behavior starts at its path.

// retainKeys moves the keys that match from t.detached to t.removed. t must be editable.
func (tx *txn) retainKeys(t *tree, match func(*detachedCheckpoint) bool) {
	if !tx.has(feature.RetainedKeys) || len(t.detached.records) == 0 || tx.startsAnew(t) {
		return
	}
	for _, d := range t.detached.takeIf(func(d *detachedCheckpoint) bool { return d.isKey() && match(d) }) {
		t.removed.put(d)
	}
}

// retainKeysBelow retains the keys in the subtree of a dropped child.
func (tx *txn) retainKeysBelow(c *Child) {
	if t := tx.editTree(TopLevel(c.Key.Supervisor)); t != nil && c.IsSupervisor() {
		tx.retainKeys(t, func(d *detachedCheckpoint) bool { return d.isBelow(c.Key) })
	}
}

// retainOmittedKeys retains the keys that a start of t with the children of spec would not bring back.
func (tx *txn) retainOmittedKeys(t *tree, spec *sup.Spec) {
	if len(t.detached.records) > 0 {
		expected := t.addExpected(keySet{}, t.Name, spec)
		tx.retainKeys(t, func(d *detachedCheckpoint) bool { return d.Orphan || !expected[d.Key] })
	}
}

// retainOmitted retains all state of the stopped tree t that a resume would not bring back.
func (tx *txn) retainOmitted(t *tree) {
	spec := t.retainedSpec()
	tx.retainOmittedKeys(t, &spec)
	if t.detached.Len() > 0 && tx.has(feature.LastingState) {
		expected := t.addExpected(keySet{}, t.Name, &spec)
		tx.retainCheckpoints(t, func(d *detachedCheckpoint) bool { return !expected[d.Key] })
	}
}

// returnKeys prepares a start of sub-supervisor n from spec: the retained keys that fit its template move
// back to tree.detached, where the start finds them. The keys from the last run of n are first retained in
// turn, if n has lost its template or if returning keys take their place.
func (tx *txn) returnKeys(n sup.Name, spec *sup.Spec) {
	returning := tx.removedKeysOf(n, spec)
	if returning == nil && spec.Strategy == sup.SimpleOneForOne {
		return
	}
	t := tx.editTree(TopLevel(n))
	if t != nil && len(t.detached.records[n]) > 0 {
		tx.retainKeys(t, func(d *detachedCheckpoint) bool { return d.Key.Supervisor == n })
	}
	if returning != nil {
		ordered.Delete(&t.removed.Map, returning.id)
		for d := range returning.keys.All() {
			t.detached.put(d)
		}
	}
}

// deleteRetained deletes what remains at the path k of children that were removed earlier, and reports
// whether there was anything.
func (tx *txn) deleteRetained(k sup.Key) bool {
	if !tx.has(feature.RetainedKeys) {
		return false
	}
	t := tx.editTree(TopLevel(k.Supervisor))
	if t == nil {
		return false
	}
	tx.announce(deletion{path: k, cause: causeRequested})
	deletedKey := t.removed.deleteKey(k)
	deletedSubtree := t.removed.deleteWithin(k.Supervisor.Sub(k.Child))
	var checkpoints []*detachedCheckpoint // of the children that a stopped sub-supervisor declared
	if rec := tx.Supervisor(k.Supervisor); rec != nil && rec.Status == sup.StatusRunning && !rec.hasTemplate() && tx.Child(k) == nil {
		checkpoints = t.detached.takeIf(func(d *detachedCheckpoint) bool { return d.isBelow(k) })
	}
	return deletedKey || deletedSubtree || len(checkpoints) > 0
}
