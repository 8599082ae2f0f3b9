// Package nametable maps global names to children and back.
package nametable

import (
	"fmt"
	"maps"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// Table gives each name at most one holder. A child may hold several names.
type Table struct {
	holders map[string]sup.Key
	names   map[sup.Key][]string // sorted and never modified in place
}

// New returns an empty table.
func New() Table { return Table{map[string]sup.Key{}, map[sup.Key][]string{}} }

// Len returns the number of names.
func (t *Table) Len() int { return len(t.holders) }

// Holder returns the child that holds a name, or false.
func (t *Table) Holder(name string) (sup.Key, bool) {
	k, ok := t.holders[name]
	return k, ok
}

// Of returns a child's sorted names. Later changes do not affect the slice, which must not be modified.
func (t *Table) Of(k sup.Key) []string { return t.names[k] }

// Sorted returns all names in ascending order.
func (t *Table) Sorted() []string { return slices.Sorted(maps.Keys(t.holders)) }

// Assign gives a name to a child, replacing any previous holder.
func (t *Table) Assign(name string, k sup.Key) {
	t.Release(name)
	at, _ := slices.BinarySearch(t.names[k], name)
	t.holders[name], t.names[k] = k, slices.Insert(slices.Clone(t.names[k]), at, name)
}

// Release frees names. It ignores those that have no holder.
func (t *Table) Release(names ...string) {
	for _, name := range names {
		if k, held := t.holders[name]; held {
			delete(t.holders, name)
			t.names[k] = slices.DeleteFunc(slices.Clone(t.names[k]), func(n string) bool { return n == name })
			if len(t.names[k]) == 0 {
				delete(t.names, k)
			}
		}
	}
}

// ReleaseAll frees the names of all matching children.
func (t *Table) ReleaseAll(match func(sup.Key) bool) {
	for k, names := range t.names { // any order: the entries are independent
		if match(k) {
			t.Release(names...)
		}
	}
}

// Check verifies that both directions agree and that every holder is valid.
func (t *Table) Check(valid func(sup.Key) bool) error {
	listed := 0
	for k, names := range t.names { // any order: the entries are independent
		listed += len(names)
		if !slices.IsSorted(names) || len(names) == 0 || slices.ContainsFunc(names, func(n string) bool { return t.holders[n] != k }) {
			return fmt.Errorf("child %s is wrongly listed with the names %q", k, names)
		}
		if !valid(k) {
			return fmt.Errorf("child %s has the names %q but does not exist", k, names)
		}
	}
	if listed != len(t.holders) {
		return fmt.Errorf("%d names are registered, but children have %d", len(t.holders), listed)
	}
	return nil
}
