package actor

import "hash/maphash"

// table indexes cells by the hash of their key. Not storing the key again saves a sixth of an idle
// actor's memory.
type table struct {
	seed   maphash.Seed
	byHash map[uint64]*cell
	others map[Key]*cell // hash collisions
}

func newTable() table { return table{seed: maphash.MakeSeed(), byHash: map[uint64]*cell{}} }

func (t *table) len() int { return len(t.byHash) + len(t.others) }

func (t *table) get(k Key) *cell {
	if c := t.byHash[maphash.Comparable(t.seed, k)]; c != nil && c.slot.key == k {
		return c
	}
	return t.others[k]
}

// add inserts a cell whose key is not in the table.
func (t *table) add(c *cell) {
	h := maphash.Comparable(t.seed, c.slot.key)
	if t.byHash[h] == nil {
		t.byHash[h] = c
		return
	}
	if t.others == nil {
		t.others = map[Key]*cell{}
	}
	t.others[c.slot.key] = c
}

func (t *table) drop(c *cell) {
	if h := maphash.Comparable(t.seed, c.slot.key); t.byHash[h] == c {
		delete(t.byHash, h)
		return
	}
	delete(t.others, c.slot.key)
}

// all calls f with every cell, in no order.
func (t *table) all(f func(*cell)) {
	for _, c := range t.byHash {
		f(c)
	}
	for _, c := range t.others {
		f(c)
	}
}
