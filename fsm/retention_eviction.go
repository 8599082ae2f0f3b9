package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// The setting retained_bytes limits the data that no running child needs. Beyond it, data is evicted
// from the least to the most valuable: old revisions, stopped trees, orphaned checkpoints, and trees
// that their restart intensity has stopped. Saved state is never evicted; before version 12, that
// holds only for keys.

// RetainedBytes returns the size of the data that counts towards the retained_bytes setting.
func (s *State) RetainedBytes() int64 { return s.evictable }

// evictableBytes returns the size of the data that may be evicted: all of a stopped tree without keys,
// and otherwise the orphans and old revisions.
func (s *State) evictableBytes(t *tree) int64 {
	if s.Supervisor(t.Name).Status == sup.StatusStopped && !t.HasKeys {
		return t.detached.bytes + t.retainedBytes + revisionBytes(t.Revisions)
	}
	return t.detached.orphanBytes + revisionBytes(t.oldRevisions())
}

func revisionBytes(revisions []*revision) (size int64) {
	for _, r := range revisions {
		size += r.Size
	}
	return size
}

// recount updates a tree's share of State.evictable, unless the tree has been dropped.
func (tx *txn) recount(t *tree) {
	if tx.trees.Get(t.Name) == t {
		size := tx.evictableBytes(t)
		tx.evictable += size - t.counted
		t.counted = size
	}
}

// enforceRetention recounts the trees that an entry has edited, and evicts data if they exceed the
// limit. It runs at the end of each entry.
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
	// evictCrashed spares one tree, which may exceed the limit by itself. Searching only after a change
	// avoids a futile search at every entry.
	if (grew || tx.limitChanged) && tx.overLimit() {
		tx.evictRevisions()
		tx.evictStopped()
		tx.evictOrphans()
		tx.evictCrashed()
	}
}

func (s *State) overLimit() bool { return s.evictable > s.settings.RetentionLimit() }

// evictRevisions evicts revisions across all trees, oldest first. Each tree keeps its last.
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

// evictStopped evicts the data of the supervisors that were stopped deliberately, oldest first.
func (tx *txn) evictStopped() {
	tx.evictTrees(slices.DeleteFunc(tx.evictableStopped(), tx.stoppedByIntensity))
}

// evictCrashed does the same for those that their restart intensity has stopped, except for the newest.
func (tx *txn) evictCrashed() {
	crashed := slices.DeleteFunc(tx.evictableStopped(), func(n sup.Name) bool { return !tx.stoppedByIntensity(n) })
	if len(crashed) > 0 {
		tx.evictTrees(crashed[:len(crashed)-1])
	}
}

// evictTrees evicts trees in the given order until the limit is met.
func (tx *txn) evictTrees(names []sup.Name) {
	for _, n := range names {
		if !tx.overLimit() {
			return
		}
		tx.evictTree(n, "retained_bytes")
	}
}

func (s *State) stoppedByIntensity(n sup.Name) bool {
	t := s.trees.Get(n)
	return t != nil && t.Stopped.Exceeded
}

// evictOrphans evicts the checkpoints that failed operations have left without a child, oldest first.
func (tx *txn) evictOrphans() {
	var trees []*tree
	for t := range tx.trees.All() {
		if t.detached.orphanBytes > 0 {
			trees = append(trees, t)
		}
	}
	slices.SortStableFunc(trees, func(a, b *tree) int { return cmp.Compare(a.orphanedAt(), b.orphanedAt()) })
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
	lowest := tx.retentionPriority(n)
	for _, candidate := range candidates[1:] {
		if lowest == 0 {
			break
		}
		if priority := tx.retentionPriority(candidate); priority < lowest {
			n, lowest = candidate, priority
		}
	}
	tx.evictTree(n, "the limit on stopped supervisors")
	tx.forget(tx.supervisors.Get(n))
}

// retentionPriority ranks a stopped supervisor from 0, which is forgotten first, to 3. A stop by the
// restart intensity counts 2, and saved state or waiting messages count 1. Short jobs thus cannot displace
// a crashed service.
func (s *State) retentionPriority(n sup.Name) (priority int) {
	if s.stoppedByIntensity(n) {
		priority = 2
	}
	if t := s.trees.Get(n); t != nil && s.has(feature.SavedState) && (t.detached.Len() > 0 || s.messages.toTree[n] > 0) {
		priority++
	}
	return priority
}

// evictTree deletes the data of a stopped supervisor. limit names the exceeded limit for the event.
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
