package fsm

import (
	"cmp"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// PlanRebalance returns at most limit moves that even out the load. Children first return to the
// node that their selector prefers (S29). Those without a preference then move from the fullest
// node to the emptiest, until nodes differ by at most one. Pinned, custom-selector and temporary
// children stay. The plan depends only on the state.
func (s *State) PlanRebalance(limit int) []sup.Move {
	b := s.newBalance()
	for _, side := range b.sides {
		for i := len(side.free) - 1; i >= 0 && len(b.moves) < limit; i-- {
			c := side.free[i]
			to := b.preferredNode(c)
			if to != nil && to != side {
				b.shift(c, side, to)
			}
			if to != nil { // it is on or moving to its preferred node
				side.free[i] = nil
			}
		}
		side.free = slices.DeleteFunc(side.free, func(c *Child) bool { return c == nil })
	}
	b.spreadSets(limit)
	for len(b.moves) < limit && b.moveOne() {
	}
	return b.moves
}

// balance is a rebalance plan under construction.
type balance struct {
	s     *State
	sides []*nodeLoad // the nodes that may take children, by name
	moves []sup.Move
	room  Planned // the moves' targets; the memory that a move frees counts only once it is done
}

// fits reports whether a child can move to a node.
func (b *balance) fits(c *Child, to *nodeLoad) bool {
	return b.s.Ineligible(c, to.node) == "" && b.s.NoRoom(c, to.node.Name, &b.room) == ""
}

// nodeLoad is a node with its planned load.
type nodeLoad struct {
	node  *Node
	load  int
	free  []*Child // movable children, oldest first; nil once moved
	spent bool     // none of its children can move to a less loaded node

	tried map[*nodeLoad]int // per target: entries of free from this index on are ineligible
}

// takeMovable takes the newest child that can move to the target, or nil. Room only shrinks during
// planning, so each child is examined once.
func (x *nodeLoad) takeMovable(b *balance, to *nodeLoad) *Child {
	if x.tried == nil {
		x.tried = map[*nodeLoad]int{}
	}
	i, tried := x.tried[to]
	if !tried {
		i = len(x.free)
	}
	for i--; i >= 0; i-- {
		if c := x.free[i]; c != nil && b.fits(c, to) {
			x.free[i], x.tried[to] = nil, i
			return c
		}
	}
	x.tried[to] = 0
	return nil
}

func (s *State) newBalance() *balance {
	b := &balance{s: s}
	toward := map[sup.NodeName]int{}
	for _, m := range s.members {
		up := m.node.Status == MemberUp
		x := &nodeLoad{node: m.node, load: m.slots.len()}
		for c := range m.slots.all() {
			if c.Spec.PerNode {
				x.load--
			} else if c.Toward != "" {
				x.load--
				toward[c.Toward]++
				b.room.Add(c, c.Toward, 1)
			} else if up && s.isMovable(c) && s.isFreelyPlaced(c) {
				x.free = append(x.free, c)
			}
		}
		if up {
			b.sides = append(b.sides, x)
		}
	}
	for _, x := range b.sides {
		x.load += toward[x.node.Name]
	}
	return b
}

// isMovable reports whether c runs, is expected to keep running, and can be restarted on another node.
func (s *State) isMovable(c *Child) bool {
	return c.Schedule == nil && c.Phase == Running && !s.supervisors.Get(c.Key.Supervisor).record.stopping() &&
		s.Moves(c).Stays == ""
}

// isFreelyPlaced reports whether no pin, custom selector, max_per_node or spread has chosen the node of c.
func (s *State) isFreelyPlaced(c *Child) bool {
	sel := s.Selector(c)
	return !sel.Pinned() && sel.Kind != sup.SelectCustom && c.Spec.MaxPerNode == 0 && s.Spread(c.Key.Supervisor) == ""
}

// preferredNode returns the node that a child's selector prefers regardless of load, or nil.
func (b *balance) preferredNode(c *Child) *nodeLoad {
	sel := b.s.Selector(c)
	if sel.Kind == sup.SelectNode {
		if x := b.open(sel.Node, c); x != nil {
			return x
		}
		sel.Kind = sel.Fallback
	}
	if sel.Kind == sup.SelectLocalFirst {
		return b.open(b.s.Home(c.Key.Supervisor), c)
	}
	return nil
}

// open returns a node's entry in the plan if the node can take the child.
func (b *balance) open(n sup.NodeName, c *Child) *nodeLoad {
	i, ok := slices.BinarySearchFunc(b.sides, n, func(x *nodeLoad, n sup.NodeName) int { return cmp.Compare(x.node.Name, n) })
	if !ok || n != c.Node && !b.fits(c, b.sides[i]) {
		return nil
	}
	return b.sides[i]
}

func (b *balance) shift(c *Child, from, to *nodeLoad) {
	from.load--
	to.load++
	b.room.Add(c, to.node.Name, 1)
	b.moves = append(b.moves, sup.Move{Supervisor: c.Key.Supervisor, Child: c.Key.Child, From: from.node.Name, To: to.node.Name, Incarnation: c.Inc})
}

// moveOne moves one child from the fullest possible node to the emptiest eligible one, and reports
// whether it did. Skipped nodes are reconsidered after each move.
func (b *balance) moveOne() bool {
	for {
		from := b.fullest()
		if from == nil {
			return false
		}
		emptiest := slices.Clone(b.sides)
		slices.SortStableFunc(emptiest, func(x, y *nodeLoad) int { return cmp.Compare(x.load, y.load) })
		for _, to := range emptiest {
			if from.load-to.load < 2 {
				break
			}
			if c := from.takeMovable(b, to); c != nil {
				b.shift(c, from, to)
				for _, x := range b.sides {
					x.spent = x.spent && x.load-from.load < 2
				}
				return true
			}
		}
		from.spent = true
	}
}

func (b *balance) fullest() *nodeLoad {
	var best *nodeLoad
	for _, x := range b.sides {
		if !x.spent && (best == nil || x.load > best.load) {
			best = x
		}
	}
	return best
}
