// Package ordered provides a map with a deterministic iteration order.
package ordered

import (
	"iter"
	"slices"
)

// Map holds records in insertion order and finds them by key. Deleting a record leaves a hole. Holes
// are removed when they outnumber the records, so every operation takes amortized constant time.
// The zero value is empty and read-only.
//
// Most operations are functions. Go compiles every method again for each instance of Map in each
// package that can reach fsm.State, but compiles a function only where it is called.
type Map[K comparable, R any] struct {
	rows []*R // nil is a hole; the last row is never a hole
	head int  // rows before it are holes
	at   map[K]int
	key  func(*R) K
}

// NewMap returns an empty map whose records have the given key.
func NewMap[K comparable, R any](key func(*R) K) Map[K, R] {
	return Map[K, R]{at: map[K]int{}, key: key}
}

// Reserve sizes an empty map for n records.
func Reserve[K comparable, R any](m *Map[K, R], n int) {
	m.rows, m.at = make([]*R, 0, n), make(map[K]int, n)
}

// minHoles is the number of holes below which a Map is not compacted.
const minHoles = 32

// Len returns the number of records.
func (m *Map[K, R]) Len() int { return len(m.at) }

// Get returns the record under k, or nil.
func (m *Map[K, R]) Get(k K) *R {
	if i, ok := m.at[k]; ok {
		return m.rows[i]
	}
	return nil
}

// Add appends a record whose key must not exist yet.
func Add[K comparable, R any](m *Map[K, R], x *R) {
	k := m.key(x)
	if _, ok := m.at[k]; ok {
		panic("ordered: a key is added twice")
	}
	m.at[k] = len(m.rows)
	m.rows = append(m.rows, x)
}

// SortLast moves the newest record to its place among the others, which must be sorted. It takes linear time.
func SortLast[K comparable, R any](m *Map[K, R], compare func(a, b *R) int) {
	at := len(m.rows) - 1
	x := m.rows[at]
	for i := at - 1; i >= m.head; i-- {
		other := m.rows[i]
		if other == nil {
			continue
		}
		if compare(other, x) <= 0 {
			break
		}
		m.rows[at], m.at[m.key(other)] = other, at
		at = i
	}
	m.rows[at], m.at[m.key(x)] = x, at
}

// Set replaces the record that has the same key.
func Set[K comparable, R any](m *Map[K, R], x *R) {
	i, ok := m.at[m.key(x)]
	if !ok {
		panic("ordered: replacing a missing record")
	}
	m.rows[i] = x
}

// Delete removes the record under k, which must exist.
func Delete[K comparable, R any](m *Map[K, R], k K) {
	i, ok := m.at[k]
	if !ok {
		panic("ordered: dropping a missing record")
	}
	m.rows[i] = nil
	delete(m.at, k)
	if len(m.at) == 0 {
		m.rows, m.head = nil, 0
		return
	}
	for m.rows[m.head] == nil {
		m.head++
	}
	for m.rows[len(m.rows)-1] == nil {
		m.rows = m.rows[:len(m.rows)-1]
	}
	if holes := len(m.rows) - len(m.at); holes > len(m.at) && holes > minHoles {
		removeHoles(m)
	}
}

func removeHoles[K comparable, R any](m *Map[K, R]) {
	rows := make([]*R, 0, len(m.at)+len(m.at)/4)
	for _, x := range m.rows[m.head:] {
		if x != nil {
			m.at[m.key(x)] = len(rows)
			rows = append(rows, x)
		}
	}
	m.rows, m.head = rows, 0
}

// First returns the oldest record, or nil.
func First[K comparable, R any](m *Map[K, R]) *R {
	if len(m.at) == 0 {
		return nil
	}
	return m.rows[m.head]
}

// Last returns the newest record, or nil.
func Last[K comparable, R any](m *Map[K, R]) *R {
	if len(m.at) == 0 {
		return nil
	}
	return m.rows[len(m.rows)-1]
}

// All yields the records in order. The map must not change meanwhile.
func (m *Map[K, R]) All() iter.Seq[*R] {
	return func(yield func(*R) bool) {
		for _, x := range m.rows[m.head:] {
			if x != nil && !yield(x) {
				return
			}
		}
	}
}

// Rows returns the records in order, with nil for each hole. The slice must not be modified.
func Rows[K comparable, R any](m *Map[K, R]) []*R { return m.rows[m.head:] }

// Copy returns the records in order, without holes. Later changes do not affect the slice.
func Copy[K comparable, R any](m *Map[K, R]) []*R {
	return slices.AppendSeq(make([]*R, 0, m.Len()), m.All())
}

// Position returns a number that sorts the record under k in insertion order, until the next change.
func Position[K comparable, R any](m *Map[K, R], k K) uint64 { return uint64(m.at[k]) }
