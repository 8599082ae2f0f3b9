package agent

import (
	"cmp"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// marks is the highest incarnation of each key that was started or stopped in the session (A5). It is bounded: the lowest
// are forgotten in favour of a floor, and what is not above the floor counts as seen.
type marks struct {
	highest map[sup.Key]sup.Incarnation
	floor   sup.Incarnation
}

func newMarks() marks { return marks{highest: map[sup.Key]sup.Incarnation{}} }

// isNew reports whether inc is newer than the mark of k.
func (m *marks) isNew(k sup.Key, inc sup.Incarnation) bool {
	if high, ok := m.highest[k]; ok {
		return high.Less(inc)
	}
	return m.floor.Less(inc)
}

// forgotten reports whether k has no mark of its own.
func (m *marks) forgotten(k sup.Key) bool {
	_, ok := m.highest[k]
	return !ok
}

// raise lifts the mark of k to inc; it never falls.
func (m *marks) raise(k sup.Key, inc sup.Incarnation) {
	if m.isNew(k, inc) {
		m.highest[k] = inc
	}
	if len(m.highest) > maxMarks {
		m.prune()
	}
}

// prune drops the lower half of the marks. Orders for a running child are checked against its own
// record.
func (m *marks) prune() {
	all := make([]sup.Incarnation, 0, len(m.highest))
	for _, inc := range m.highest { // any order: sorted below
		all = append(all, inc)
	}
	slices.SortFunc(all, func(a, b sup.Incarnation) int {
		return cmp.Or(cmp.Compare(a.Gen, b.Gen), cmp.Compare(a.Index, b.Index))
	})
	m.floor = all[len(all)/2]
	for k, inc := range m.highest { // any order: each is judged alone
		if !m.floor.Less(inc) {
			delete(m.highest, k)
		}
	}
}
