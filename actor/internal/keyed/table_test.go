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
	switch {
	case table.Get(b.key) != b:
		t.Errorf("Get(%s) = %p, want the added cell %p", b.key, table.Get(b.key), b)
	case table.Get(c.key) != c:
		t.Errorf("Get(%s) = %p, want the added cell %p", c.key, table.Get(c.key), c)
	case table.Len() != 3:
		t.Errorf("Len() = %d, want 3", table.Len())
	}
	seen := map[*cell]int{}
	table.All(func(c *cell) { seen[c]++ })
	switch {
	case len(seen) != 3:
		t.Errorf("All visited %d cells, want 3", len(seen))
	case seen[a] != 1 || seen[b] != 1:
		t.Errorf("All visited a %d times and b %d times, want each once", seen[a], seen[b])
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
