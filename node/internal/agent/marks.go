package agent

import (
	"cmp"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// marks records, for each child, the highest incarnation that was started or stopped in this session.
// Only a higher one may start, so a late or repeated spawn order has no effect (A5).
//
// A child's mark never decreases. To bound the memory, prune replaces the lowest marks with a common
// floor. That can refuse an incarnation that never ran here, but never admits one that did.
type marks struct {
	// highest has at most maxMarks entries, and all of them are above floor.
	highest map[sup.Key]sup.Incarnation
	// floor is the mark of every child that has no entry in highest.
	floor sup.Incarnation
	// top is the highest mark. lost is the top of a crashed process, whose other marks are gone.
	top, lost sup.Incarnation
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

// lostInCrash reports whether only a crashed process knew if inc has run here.
func (m *marks) lostInCrash(k sup.Key, inc sup.Incarnation) bool {
	return m.forgotten(k) && !m.lost.Less(inc)
}

// raise sets the mark of k to inc, unless it is already higher.
func (m *marks) raise(k sup.Key, inc sup.Incarnation) {
	if m.isNew(k, inc) {
		m.highest[k] = inc
	}
	if m.top.Less(inc) {
		m.top = inc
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
	for k, inc := range m.highest { // any order: each is compared with the floor independently
		if !m.floor.Less(inc) {
			delete(m.highest, k)
		}
	}
}
