package fsm

import (
	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// A checkpoint belongs to a path in the tree, not to a child record. Records are dropped by subtree
// restarts, applies and stops; the checkpoint is then detached, and the next record at the same path
// attaches it again. Deleting one is always an explicit step, taken when the child cannot return.

// detachedCheckpoint is the checkpoint of a child that has no record. It is immutable.
type detachedCheckpoint struct {
	Key  sup.Key `cbor:"1,keyasint"`
	Kept *Kept   `cbor:"2,keyasint"`
	// Orphan is set if only another apply can bring the child back. Orphans may be evicted.
	Orphan bool `cbor:"3,keyasint,omitempty"`
}

// checkpointSet holds detached checkpoints in a deterministic order. The zero value is empty.
type checkpointSet struct {
	ordered.Map[sup.Key, detachedCheckpoint]
	bytes, orphanBytes int64
}

func (m *checkpointSet) put(d *detachedCheckpoint) {
	if m.Len() == 0 {
		m.Map = ordered.NewMap(func(d *detachedCheckpoint) sup.Key { return d.Key })
	}
	m.take(d.Key)
	m.Add(d)
	m.count(d, 1)
}

// take removes and returns a checkpoint, or returns nil.
func (m *checkpointSet) take(k sup.Key) *Kept {
	d := m.Get(k)
	if d == nil {
		return nil
	}
	m.Delete(k)
	m.count(d, -1)
	return d.Kept
}

// takeIf removes and returns the checkpoints that match.
func (m *checkpointSet) takeIf(match func(*detachedCheckpoint) bool) (taken []*detachedCheckpoint) {
	for d := range m.All() {
		if match(d) {
			taken = append(taken, d)
		}
	}
	for _, d := range taken {
		m.take(d.Key)
	}
	return taken
}

func (m *checkpointSet) count(d *detachedCheckpoint, sign int64) {
	size := sign * int64(recordOverhead+d.Kept.size())
	m.bytes += size
	if d.Orphan {
		m.orphanBytes += size
	}
}

// detachCheckpoint moves the checkpoint of the editable child c to its tree.
func (tx *txn) detachCheckpoint(sv *supervisor, c *Child) {
	if c.Kept == nil {
		return
	}
	if t := tx.editTree(topLevel(c.Key.Supervisor)); t != nil {
		t.detached.put(&detachedCheckpoint{Key: c.Key, Kept: c.Kept})
		sv.kept -= c.Kept.size()
		c.Kept = nil
	}
}

// attachCheckpoint gives the editable child c the checkpoint stored at its path. A supervisor has
// none: if it replaces a worker, the worker's checkpoint is detached in case the apply is reverted.
func (tx *txn) attachCheckpoint(sv *supervisor, c *Child) {
	if c.IsSupervisor() {
		tx.detachCheckpoint(sv, c)
	} else if t := tx.editTree(topLevel(c.Key.Supervisor)); t != nil && c.Kept == nil {
		c.Kept = t.detached.take(c.Key)
		sv.kept += c.Kept.size()
	}
}

// deleteCheckpoints deletes the checkpoints of a dropped child and of its subtree.
func (tx *txn) deleteCheckpoints(c *Child) {
	t := tx.editTree(topLevel(c.Key.Supervisor))
	if t == nil {
		return
	}
	t.detached.take(c.Key)
	if c.IsSupervisor() {
		sub := c.Key.Supervisor.Sub(c.Key.Child)
		t.detached.takeIf(func(d *detachedCheckpoint) bool { return within(d.Key.Supervisor, sub) })
	}
}

// markFinal flags the children of a stopping supervisor that no restart or resume brings back.
func (tx *txn) markFinal(sv *supervisor) {
	t := tx.trees.Get(topLevel(sv.record.Name))
	if t == nil {
		return
	}
	nested := sv.record.Name != t.Name
	declared := tx.declaredBy(t, sv)
	for c := range sv.children.All() {
		if c.Why == WhyTerminate || (nested || c.Spec.Restart == sup.Temporary) && !declared(c.Key) {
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
		if inManifests == nil && !inParent[k] && !sv.record.simple() { // expanding the manifest is costly
			n := sv.record.Name
			inManifests = keySet{}.add(n, nestedSpec(t.manifest(), n)).add(n, nestedSpec(t.Pending, n))
		}
		return inParent[k] || inManifests[k]
	}
}

// nestedSpec returns the spec of supervisor n in the manifest of its tree, or nil.
func nestedSpec(manifest *sup.Spec, n sup.Name) *sup.Spec {
	k, nested := n.Parent()
	if !nested {
		return manifest
	}
	parent := nestedSpec(manifest, k.Supervisor)
	for i := 0; parent != nil && i < len(parent.Children); i++ {
		if c := &parent.Children[i]; c.ID == k.Child {
			return c.Supervisor
		}
	}
	return nil
}

// takeUnexpected removes and returns the detached checkpoints that no subtree restart would attach.
func (tx *txn) takeUnexpected(t *tree) []*detachedCheckpoint {
	if t.detached.Len() == 0 {
		return nil
	}
	expected := keySet{}
	var visit func(*supervisor)
	visit = func(sv *supervisor) {
		for c := range sv.children.All() {
			if !c.IsSupervisor() {
				continue
			}
			name := c.Key.Supervisor.Sub(c.Key.Child)
			expected.add(name, c.Spec.Supervisor)
			if c.Phase != Unplaced {
				visit(tx.supervisors.Get(name))
			}
		}
	}
	visit(tx.supervisors.Get(t.Name))
	return t.detached.takeIf(func(d *detachedCheckpoint) bool { return !expected[d.Key] || tx.Child(d.Key) != nil })
}

// orphanUnexpected keeps the checkpoints of children that a failed operation left out, as evictable.
func (tx *txn) orphanUnexpected(t *tree) {
	for _, d := range tx.takeUnexpected(t) {
		t.detached.put(&detachedCheckpoint{Key: d.Key, Kept: d.Kept, Orphan: true})
		t.Failed = tx.index
	}
}

// startChildFailed handles the checkpoints of a dropped child whose first start failed. They are
// deleted unless the child had inherited them from a failed apply.
func (tx *txn) startChildFailed(sv *supervisor, c *Child) {
	switch t := tx.editTree(topLevel(c.Key.Supervisor)); {
	case t == nil || t.detached.Len() == 0 || sv.record.applying():
	case len(t.Revisions) == 0 || !declares(t.Name, t.manifest().Children, c.Key):
		tx.deleteCheckpoints(c)
	case tx.Supervisor(t.Name).Op == nil:
		tx.orphanUnexpected(t)
	}
}

// keySet is a set of paths in a tree.
type keySet map[sup.Key]bool

// add adds the children that spec, which may be nil, declares at any depth.
func (set keySet) add(n sup.Name, spec *sup.Spec) keySet {
	for i := 0; spec != nil && i < len(spec.Children); i++ {
		c := &spec.Children[i]
		set[sup.Key{Supervisor: n, Child: c.ID}] = true
		if c.Supervisor != nil {
			set.add(n.Sub(c.ID), c.Supervisor)
		}
	}
	return set
}

// declares reports whether the children of supervisor n include k, at any depth.
func declares(n sup.Name, children []sup.ChildSpec, k sup.Key) bool {
	for i := range children {
		switch c := &children[i]; {
		case n == k.Supervisor && c.ID == k.Child:
			return true
		case c.Supervisor != nil && within(k.Supervisor, n.Sub(c.ID)):
			return declares(n.Sub(c.ID), c.Supervisor.Children, k)
		}
	}
	return false
}

// Checkpoint returns the checkpoint of a child, or nil if it has none. The child's supervisor may be
// stopped or restarting.
func (s *State) Checkpoint(k sup.Key) (*Kept, *sup.Problem) {
	if c := s.Child(k); c != nil {
		return c.Kept, nil
	}
	if t := s.trees.Get(topLevel(k.Supervisor)); t != nil {
		if d := t.detached.Get(k); d != nil {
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
	if !k.Forget || !k.Inc.IsZero() {
		return refused(tx.NoChild(k.Key))
	}
	if _, p := tx.Checkpoint(k.Key); p != nil {
		return refused(p)
	}
	t := tx.editTree(topLevel(k.Key.Supervisor))
	t.detached.take(k.Key)
	t.shelved.take(k.Key)
	return Result{Status: OK}
}
