// Package keyed indexes values that contain their own key.
package keyed

import "hash/maphash"

// Table indexes values by the hash of their key. Not storing the key again saves a sixth of an idle
// actor's memory.
type Table[K comparable, V any] struct {
	keyOf  func(*V) K
	seed   maphash.Seed
	byHash map[uint64]*V
	others map[K]*V // hash collisions
}

// NewTable returns an empty table. The key of a value must not change while the table holds it.
func NewTable[K comparable, V any](keyOf func(*V) K) Table[K, V] {
	return Table[K, V]{keyOf: keyOf, seed: maphash.MakeSeed(), byHash: map[uint64]*V{}}
}

// Len returns the number of values.
func (t *Table[K, V]) Len() int { return len(t.byHash) + len(t.others) }

// Get returns the value with the key k, or nil.
func (t *Table[K, V]) Get(k K) *V {
	if v := t.byHash[maphash.Comparable(t.seed, k)]; v != nil && t.keyOf(v) == k {
		return v
	}
	return t.others[k]
}

// Add inserts a value whose key is not in the table.
func (t *Table[K, V]) Add(v *V) {
	k := t.keyOf(v)
	h := maphash.Comparable(t.seed, k)
	if t.byHash[h] == nil {
		t.byHash[h] = v
		return
	}
	if t.others == nil {
		t.others = map[K]*V{}
	}
	t.others[k] = v
}

// Drop removes a value that is in the table.
func (t *Table[K, V]) Drop(v *V) {
	k := t.keyOf(v)
	if h := maphash.Comparable(t.seed, k); t.byHash[h] == v {
		delete(t.byHash, h)
		return
	}
	delete(t.others, k)
}

// All calls f with every value, in no order.
func (t *Table[K, V]) All(f func(*V)) {
	for _, v := range t.byHash {
		f(v)
	}
	for _, v := range t.others {
		f(v)
	}
}
