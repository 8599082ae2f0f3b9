package fsm

import (
	"cmp"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Named is a global name and the child that holds it.
type Named struct {
	Name string  `cbor:"1,keyasint"`
	Key  sup.Key `cbor:"2,keyasint"`
}

// names is the table of global names.
type names struct {
	of map[string]sup.Key
	by map[sup.Key][]string // sorted
}

// Assign gives a name to a child, replacing any previous holder.
func (t *names) Assign(name string, k sup.Key) {
	t.Release(name)
	t.of[name] = k
	all := t.by[k]
	at, _ := slices.BinarySearch(all, name)
	t.by[k] = slices.Insert(slices.Clone(all), at, name)
}

// Release frees a name.
func (t *names) Release(name string) {
	k, had := t.of[name]
	if !had {
		return
	}
	delete(t.of, name)
	rest := slices.DeleteFunc(slices.Clone(t.by[k]), func(n string) bool { return n == name })
	t.by[k] = rest
	if len(rest) == 0 {
		delete(t.by, k)
	}
}

// ReleaseAll releases the names of all matching children.
func (t *names) ReleaseAll(meant func(sup.Key) bool) {
	for name, k := range t.of { // any order: the entries are independent
		if meant(k) {
			t.Release(name)
		}
	}
}

// list returns the table sorted by name.
func (t *names) list() []Named {
	var all []Named
	for name, k := range t.of { // any order: sorted below
		all = append(all, Named{name, k})
	}
	slices.SortFunc(all, func(a, b Named) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

func newNames() names { return names{of: map[string]sup.Key{}, by: map[sup.Key][]string{}} }
