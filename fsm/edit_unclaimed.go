package fsm

import (
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// State belongs to its path until someone deletes it. A checkpoint whose child no restart or resume would
// create is unclaimed: it waits in tree.removed, beside the keys of removed supervisors, for the next child
// with its path and behavior. Unlike such a key, it has no record, so nothing starts because of it.

// retainAt retains the state at and below the path of the dropped child c.
func (tx *txn) retainAt(c *Child) {
	tx.retainKeysBelow(c)
	tx.retainCheckpointsAt(c)
}

// retainCheckpointsAt is like retainAt, but leaves the keys below c detached.
func (tx *txn) retainCheckpointsAt(c *Child) {
	t := tx.editTree(TopLevel(c.Key.Supervisor))
	if t == nil || !tx.has(feature.LastingState) {
		return
	}
	if d := t.detached.Get(c.Key); d != nil {
		tx.unclaim(t, d)
	}
	if c.IsSupervisor() {
		tx.retainCheckpoints(t, func(d *detachedCheckpoint) bool { return d.isBelow(c.Key) })
	}
}

// retainCheckpoints makes the detached checkpoints that match unclaimed. t must be editable.
func (tx *txn) retainCheckpoints(t *tree, match func(*detachedCheckpoint) bool) {
	if !tx.has(feature.LastingState) {
		return
	}
	var matching []*detachedCheckpoint
	for d := range t.detached.All() {
		if match(d) {
			matching = append(matching, d)
		}
	}
	for _, d := range matching {
		tx.unclaim(t, d)
	}
}

// unclaim moves the checkpoint of d from t.detached to t.removed, unless d is a key with its record. That of a
// generated child is deleted, because the next child with its ID would be a different one.
func (tx *txn) unclaim(t *tree, d *detachedCheckpoint) {
	if d.isKey() || d.Kept == nil {
		return
	}
	switch generated := d.Behavior == "" && d.Key.Child.IsGenerated(); {
	case generated:
		tx.announce(deletion{path: d.Key, cause: causeRemoved})
	case d.Kept.isState():
		if t.removed.unclaimed(d.Key, d.Behavior) != nil {
			tx.announce(deletion{path: d.Key, cause: causeSuperseded})
		}
		t.removed.put(&detachedCheckpoint{Key: d.Key, Kept: d.Kept.settled(), Behavior: d.Behavior})
	}
	t.detached.forget(d.Key)
}

// claimCheckpoint gives the editable worker c, unless it has a checkpoint, the one that is retained for it.
func (tx *txn) claimCheckpoint(sv *supervisor, c *Child) {
	t := tx.trees.Get(TopLevel(c.Key.Supervisor))
	if c.Kept == nil && t != nil && t.removed.Len() > 0 && !sv.record.isGenerated(c.Key.Child) {
		c.Kept = tx.editTree(t.Name).removed.claim(c.Key, c.Spec.Behavior)
		sv.kept += c.Kept.size()
	}
}

// isFirstStart reports whether a failure would undo the addition of c: it or a sub-supervisor above it is in
// the first start for which a request has asked, or Start is replacing its stopped top-level supervisor.
func (s *State) isFirstStart(c *Child) bool {
	isBeingAdded := func(c *Child) bool {
		parent := s.Supervisor(c.Key.Supervisor)
		return !c.Started() && !parent.starting() && !parent.stopping() // a stop may have interrupted a restart
	}
	t := s.trees.Get(TopLevel(c.Key.Supervisor))
	return t != nil && t.Stopped != nil && !t.continues() || s.findUpwards(c, isBeingAdded) != nil
}

// discardTentative deletes what the dropped child c and its subtree have created during its first start.
func (tx *txn) discardTentative(c *Child) {
	t := tx.editTree(TopLevel(c.Key.Supervisor))
	if t == nil {
		return
	}
	tx.announce(deletion{c.Key, causeFirstStart, c})
	if d := t.detached.Get(c.Key); d != nil && d.isTentative() {
		t.detached.take(c.Key)
	}
	if c.IsSupervisor() {
		t.detached.takeIf(func(d *detachedCheckpoint) bool { return d.isTentative() && !d.isKey() && d.isBelow(c.Key) })
	}
}

// retainFinishedKey keeps the checkpoint of the editable child c, which has exited for good, if it is a key.
func (tx *txn) retainFinishedKey(sv *supervisor, c *Child) {
	if sv.record.isKey(c.Key.Child) && c.Spec.Restart != sup.Temporary && tx.has(feature.LastingState) {
		c.KeepsData = true
	}
}
