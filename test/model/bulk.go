package model

import (
	"math"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// An entry can limit how many lost slots it frees and initial children it adds (F1). CarryOn
// handles the rest.

// all is the budget of an entry without a limit.
const all = math.MaxInt

// loss is an expired session and its remaining children, in placement order.
type loss struct {
	children []*Child
	failure  bool
	crash    *sup.Crash
}

// CarryOn frees the slots of lost nodes, ordered by name and age, and then adds initial children.
// It is not stale if an earlier command of the same entry has ended the start that it was to continue.
func (c *Cluster) CarryOn() Answer {
	if !c.Unfinished() && len(c.growing) == 0 {
		return stale
	}
	for _, n := range c.Nodes {
		c.free(n)
	}
	for len(c.growing) > 0 && c.room > 0 {
		if s := c.growing[0]; s.incomplete() {
			s.grow()
		} else {
			c.growing = c.growing[1:]
		}
	}
	return ok
}

// Unfinished reports whether there is something for CarryOn.
func (c *Cluster) Unfinished() bool {
	return slices.ContainsFunc(c.Nodes, func(n *Node) bool { return len(n.losses) > 0 }) ||
		slices.ContainsFunc(c.growing, (*Sup).incomplete)
}

// incomplete reports whether the supervisor still exists and has initial children left to add.
func (s *Sup) incomplete() bool { return s.c.Sup(s.Name) == s && len(s.rest) > 0 }

// free handles a lost session's children within the budget, with one decision per supervisor (S23).
// Groups are never split.
func (c *Cluster) free(n *Node) {
	for len(n.losses) > 0 && c.room > 0 {
		l := n.losses[0]
		now := map[*Child]bool{}
		for _, ch := range l.children {
			if len(now) >= c.room {
				break
			}
			for _, x := range l.children {
				if x == ch || x.sup == ch.sup && ch.sup.inOrder() {
					now[x] = true
				}
			}
		}
		l.children = slices.DeleteFunc(l.children, func(ch *Child) bool { return now[ch] })
		if c.room != all {
			c.room = max(c.room-len(now), 0) // a group can exceed it
		}
		if len(l.children) == 0 {
			n.losses = n.losses[1:]
		}
		for _, s := range slices.Clone(c.Sups) {
			held := slices.DeleteFunc(slices.Clone(s.Children), func(ch *Child) bool { return !now[ch] })
			if len(held) > 0 {
				s.lost(held, n.Name, l.failure, l.crash)
				s.advance()
			}
		}
	}
}

// grow adds initial children to a starting supervisor within the budget.
func (s *Sup) grow() {
	n := min(len(s.rest), s.c.room)
	now := s.rest[:n]
	s.rest = s.rest[n:]
	if s.c.room != all {
		s.c.room -= n
	}
	for _, spec := range now {
		s.add(spec)
	}
	s.advance()
}

// willBeAdded reports whether a child is among those that are still to be added.
func (s *Sup) willBeAdded(id sup.ChildID) bool {
	return slices.ContainsFunc(s.rest, func(spec sup.ChildSpec) bool { return spec.ID == id })
}
