package fsm

import (
	"iter"

	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// In this file, a key is a child of a template whose ID its caller chose, and a sup.Key is its path.
// edit_removed_keys.go describes when keys move here and back.

// templateID says where removed keys return. The behavior is part of it, because another program may use
// the same path and the same keys meanwhile.
type templateID struct {
	path     sup.Name
	behavior string
	// unclaimed is set for the checkpoints that children of that supervisor have left without a record.
	unclaimed bool
}

// removedTemplate holds the keys of a sub-supervisor that was removed, or unclaimed checkpoints. It is never empty.
type removedTemplate struct {
	id   templateID
	keys checkpointSet
}

// removedKeys holds the keys with state whose supervisor was removed. The zero value is empty.
type removedKeys struct {
	ordered.Map[templateID, removedTemplate]
}

// put adds an unclaimed checkpoint, or a key unless it is present. A duplicate key can only come from a start
// that asked for a new supervisor and then failed. Such a start must leave the earlier state as it was.
func (m *removedKeys) put(d *detachedCheckpoint) {
	if m.Len() == 0 {
		m.Map = ordered.NewMap(func(r *removedTemplate) templateID { return r.id })
	}
	id := templateID{path: d.Key.Supervisor, behavior: d.Behavior, unclaimed: true}
	if d.Record != nil {
		id = templateID{path: d.Key.Supervisor, behavior: d.Record.Spec.Behavior}
	}
	if m.Get(id) == nil {
		ordered.Add(&m.Map, &removedTemplate{id: id})
	}
	if r := m.Get(id); id.unclaimed {
		r.keys.put(d)
	} else if r.keys.Get(d.Key) == nil {
		r.keys.put(&detachedCheckpoint{Key: d.Key, Kept: d.Kept.settled(), Record: d.Record})
	}
}

// unclaimed returns the checkpoint that is retained for exactly this path and behavior, or nil.
func (m *removedKeys) unclaimed(k sup.Key, behavior string) *detachedCheckpoint {
	if r := m.Get(templateID{path: k.Supervisor, behavior: behavior, unclaimed: true}); r != nil {
		return r.keys.Get(k)
	}
	return nil
}

// claim removes and returns the unclaimed checkpoint for a child with the path k and a behavior, or nil. One
// from before version 12 has no behavior, and suits any.
func (m *removedKeys) claim(k sup.Key, behavior string) *Kept {
	for _, behavior := range [...]string{behavior, ""} {
		r := m.Get(templateID{path: k.Supervisor, behavior: behavior, unclaimed: true})
		if r == nil || r.keys.Get(k) == nil {
			continue
		}
		if r.keys.Len() == 1 {
			ordered.Delete(&m.Map, r.id)
		}
		return r.keys.take(k)
	}
	return nil
}

// deleteUnclaimedWithin deletes the unclaimed checkpoints of supervisor n and of its descendants.
func (m *removedKeys) deleteUnclaimedWithin(n sup.Name) {
	for _, r := range ordered.Copy(&m.Map) {
		if r.id.unclaimed && within(r.id.path, n) {
			ordered.Delete(&m.Map, r.id)
		}
	}
}

// keys yields all keys and unclaimed checkpoints.
func (m *removedKeys) keys() iter.Seq[*detachedCheckpoint] {
	return func(yield func(*detachedCheckpoint) bool) {
		for r := range m.All() {
			for d := range r.keys.All() {
				if !yield(d) {
					return
				}
			}
		}
	}
}

// find returns the key at the path k, or nil. If several removed templates had that path, the last one
// takes precedence.
func (m *removedKeys) find(k sup.Key) (found *detachedCheckpoint) {
	for r := range m.All() {
		if d := r.keys.Get(k); d != nil {
			found = d
		}
	}
	return found
}

// deleteKey deletes the key k, whatever its behavior, and reports whether there was one.
func (m *removedKeys) deleteKey(k sup.Key) (deleted bool) {
	for _, r := range ordered.Copy(&m.Map) {
		deleted = deleted || r.keys.Get(k) != nil
		r.keys.take(k)
		if r.keys.Len() == 0 {
			ordered.Delete(&m.Map, r.id)
		}
	}
	return deleted
}

// deleteWithin deletes the keys of supervisor n and of its descendants, and reports whether there were any.
func (m *removedKeys) deleteWithin(n sup.Name) (deleted bool) {
	for _, r := range ordered.Copy(&m.Map) {
		if within(r.id.path, n) {
			ordered.Delete(&m.Map, r.id)
			deleted = true
		}
	}
	return deleted
}
