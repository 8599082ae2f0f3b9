package fsm

import (
	"iter"
	"sort"
)

// slotIndex lists slots by their Seat, ascending: those that want a node, or those that a node holds. It is derived from the
// child records and is rebuilt from them when a state is restored.
type slotIndex struct {
	rows []seat // ascending; a dropped seat stays as a hole, whose child is nil
	head int    // rows before it are holes
	live int    // rows that are not holes
}

type seat struct {
	no    uint64
	child *Child
}

// minHoles is the number of holes below which a slotIndex is not compacted.
const minHoles = 32

func (r *slotIndex) len() int { return r.live }

// first is the child with the lowest seat, or nil.
func (r *slotIndex) first() *Child {
	if r.live == 0 {
		return nil
	}
	return r.rows[r.head].child
}

// join takes over the children of another slotIndex, whose seats are all higher.
func (r *slotIndex) join(o *slotIndex) {
	if r.live == 0 {
		*r = *o
	} else {
		r.rows = append(r.rows, o.rows[o.head:]...)
		r.live += o.live
	}
	*o = slotIndex{}
}

// add appends a child whose seat is the highest yet.
func (r *slotIndex) add(c *Child) {
	if n := len(r.rows); n > 0 && r.rows[n-1].no >= c.Seat {
		panic("fsm: slotIndex: seats do not rise")
	}
	r.rows = append(r.rows, seat{c.Seat, c})
	r.live++
}

func (r *slotIndex) find(no uint64) int {
	i := sort.Search(len(r.rows), func(i int) bool { return r.rows[i].no >= no })
	if i == len(r.rows) || r.rows[i].no != no || r.rows[i].child == nil {
		panic("fsm: slotIndex: no such seat")
	}
	return i
}

// set replaces the record of the child in the same seat.
func (r *slotIndex) set(c *Child) { r.rows[r.find(c.Seat)].child = c }

// drop empties a seat.
func (r *slotIndex) drop(no uint64) {
	r.rows[r.find(no)].child = nil
	r.live--
	if r.live == 0 {
		r.rows, r.head = nil, 0
		return
	}
	for r.rows[r.head].child == nil {
		r.head++
	}
	if holes := len(r.rows) - r.live; holes > r.live && holes > minHoles {
		rows := make([]seat, 0, r.live+r.live/4)
		for _, s := range r.rows[r.head:] {
			if s.child != nil {
				rows = append(rows, s)
			}
		}
		r.rows, r.head = rows, 0
	}
}

// all yields the children in the order of their seats. The slotIndex may not change meanwhile.
func (r *slotIndex) all() iter.Seq[*Child] {
	return func(yield func(*Child) bool) {
		for _, s := range r.rows[r.head:] {
			if s.child != nil && !yield(s.child) {
				return
			}
		}
	}
}
