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
}

// removedTemplate holds the keys of a sub-supervisor that was removed. It is never empty.
type removedTemplate struct {
	id   templateID
	keys checkpointSet
}

// removedKeys holds the keys with state whose supervisor was removed. The zero value is empty.
type removedKeys struct {
	ordered.Map[templateID, removedTemplate]
}

// put adds a key unless it is present. A duplicate can only come from a start that asked for a new
// supervisor and then failed. Such a start must leave the earlier state as it was.
func (m *removedKeys) put(d *detachedCheckpoint) {
	if m.Len() == 0 {
		m.Map = ordered.NewMap(func(r *removedTemplate) templateID { return r.id })
	}
	id := templateID{d.Key.Supervisor, d.Record.Spec.Behavior}
	if m.Get(id) == nil {
		ordered.Add(&m.Map, &removedTemplate{id: id})
	}
	if r := m.Get(id); r.keys.Get(d.Key) == nil {
		r.keys.put(&detachedCheckpoint{Key: d.Key, Kept: d.Kept, Record: d.Record})
	}
}

// keys yields all keys.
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
