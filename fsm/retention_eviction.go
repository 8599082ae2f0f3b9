package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// RetainedBytes returns the size of the data that counts towards the retained_bytes setting.
func (s *State) RetainedBytes() int64 { return s.evictable }

// evictableBytes is all the data of a stopped tree, or the old revisions and orphans of one that is live or has keys.
func (s *State) evictableBytes(t *tree) int64 {
	n, revisions := t.detached.orphanBytes, t.oldRevisions()
	if s.Supervisor(t.Name).Status == sup.StatusStopped && !t.HasKeys {
		n, revisions = t.detached.bytes+t.retainedBytes, t.Revisions
	}
	for _, r := range revisions {
		n += r.Size
	}
	return n
}

func (tx *txn) recount(t *tree) {
	if tx.trees.Get(t.Name) == t {
		n := tx.evictableBytes(t)
		tx.evictable, t.counted = tx.evictable+n-t.counted, n
	}
}

// enforceRetention runs at the end of each entry.
func (tx *txn) enforceRetention() {
	grew := false
	for _, t := range tx.editedTrees {
		if t.HasKeys && tx.trees.Get(t.Name) == t && !tx.holdsKeys(t) { // an operator has deleted the last key
			t.HasKeys = false
			tx.limitStopped()
		}
		before := t.counted
		tx.recount(t)
		grew = grew || t.counted > before
	}
	// The newest intensity stop may exceed the limit alone. Do not search again on every entry.
	if (grew || tx.limitChanged) && tx.overLimit() {
		tx.evictRevisions()
		tx.evictStopped(false)
		tx.evictOrphans()
		tx.evictStopped(true)
	}
}

func (s *State) overLimit() bool { return s.evictable > s.settings.RetentionLimit() }

func (tx *txn) evictRevisions() {
	type candidate struct {
		tree  *tree
		index uint64
	}
	var old []candidate
	for t := range tx.trees.All() {
		for _, r := range t.oldRevisions() {
			old = append(old, candidate{t, r.Index})
		}
	}
	slices.SortStableFunc(old, func(a, b candidate) int { return cmp.Compare(a.index, b.index) })
	for i := 0; i < len(old) && tx.overLimit(); i++ {
		t := old[i].tree
		t.Revisions = slices.Clone(t.Revisions[1:])
		tx.recount(t)
	}
}

// evictStopped evicts, oldest first, the data of supervisors that were stopped deliberately or, if
// exceeded is set, by their restart intensity. The newest of the latter always stays.
func (tx *txn) evictStopped(exceeded bool) {
	names := slices.DeleteFunc(tx.evictableStopped(), func(n sup.Name) bool { return tx.stoppedByIntensity(n) != exceeded })
	if exceeded && len(names) > 0 {
		names = names[:len(names)-1]
	}
	for i := 0; i < len(names) && tx.overLimit(); i++ {
		tx.evictTree(names[i], "retained_bytes")
	}
}

func (s *State) stoppedByIntensity(n sup.Name) bool {
	t := s.trees.Get(n)
	return t != nil && t.Stopped.Exceeded
}

func (tx *txn) evictOrphans() {
	var trees []*tree
	for t := range tx.trees.All() {
		if t.detached.orphanBytes > 0 {
			trees = append(trees, t)
		}
	}
	slices.SortStableFunc(trees, func(a, b *tree) int { return cmp.Compare(a.Failed, b.Failed) })
	for i := 0; i < len(trees) && tx.overLimit(); i++ {
		t := trees[i]
		orphans := t.detached.takeIf(func(d *detachedCheckpoint) bool { return d.Orphan })
		tx.emitEvicted(t.Name, len(orphans), "retained_bytes")
		tx.recount(t)
	}
}

// limitStopped forgets a stopped supervisor beyond MaxStopped (S37): the oldest of the lowest priority.
func (tx *txn) limitStopped() {
	candidates := tx.evictableStopped()
	if len(candidates) <= MaxStopped {
		return
	}
	if tx.has(feature.SavedState) { // a client may be about to read the newest
		candidates = candidates[:len(candidates)-1]
	}
	n := candidates[0]
	for i, lowest := 1, tx.retentionPriority(n); i < len(candidates) && lowest > 0; i++ {
		if priority := tx.retentionPriority(candidates[i]); priority < lowest {
			n, lowest = candidates[i], priority
		}
	}
	tx.evictTree(n, "the limit on stopped supervisors")
	tx.forget(tx.supervisors.Get(n))
}

// retentionPriority keeps short jobs from displacing a crashed service or a supervisor with state.
func (s *State) retentionPriority(n sup.Name) (priority int) {
	if s.stoppedByIntensity(n) {
		priority = 2
	}
	if t := s.trees.Get(n); t != nil && s.has(feature.SavedState) && (t.detached.Len() > 0 || s.messages.toTree[n] > 0) {
		priority++
	}
	return priority
}

func (tx *txn) evictTree(n sup.Name, limit string) {
	if t := tx.trees.Get(n); t != nil && t.detached.Len() > 0 {
		tx.emitEvicted(n, t.detached.Len(), limit)
	}
	tx.dropTree(n)
}

func (tx *txn) emitEvicted(n sup.Name, checkpoints int, limit string) {
	reason := fmt.Sprintf("%d deleted because %s was exceeded", checkpoints, limit)
	tx.emit(sup.Event{Type: sup.EventCheckpointsEvicted, Supervisor: n, Reason: reason})
}
