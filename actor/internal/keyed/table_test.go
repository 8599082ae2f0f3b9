package keyed

import (
	"hash/maphash"
	"testing"
)

// Keys with the same hash remain distinct.
func TestTableHashCollisions(t *testing.T) {
	type cell struct{ key string }
	table := NewTable(func(c *cell) string { return c.key })
	a, b, c := &cell{"a"}, &cell{"b"}, &cell{"c"}
	table.byHash[maphash.Comparable(table.seed, b.key)] = a // as if a had b's hash
	for _, cell := range []*cell{b, c} {
		if found := table.Get(cell.key); found != nil {
			t.Errorf("%s was found before it was added", found.key)
		}
		table.Add(cell)
	}
	if table.Get(b.key) != b || table.Get(c.key) != c || table.Len() != 3 {
		t.Errorf("b or c is missing among %d cells", table.Len())
	}
	seen := map[*cell]int{}
	table.All(func(c *cell) { seen[c]++ })
	if len(seen) != 3 || seen[a] != 1 || seen[b] != 1 {
		t.Errorf("all are %v", seen)
	}
	delete(table.byHash, maphash.Comparable(table.seed, b.key)) // a ends
	if table.Get(b.key) != b {
		t.Error("b is missing after the colliding key was removed")
	}
	table.Drop(b)
	table.Drop(c)
	if table.Get(b.key) != nil || table.Len() != 0 {
		t.Errorf("%d are left", table.Len())
	}
}
