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
	for _, from := range b.nodes {
		for i := len(from.movable) - 1; i >= 0 && len(b.moves) < limit; i-- {
			c := from.movable[i]
			to := b.preferredNode(c)
			if to != nil && to != from {
				b.addMove(c, from, to)
			}
			if to != nil { // it is on or moving to its preferred node
				from.movable[i] = nil
			}
		}
		from.movable = slices.DeleteFunc(from.movable, func(c *Child) bool { return c == nil })
	}
	b.spreadSets(limit)
	for len(b.moves) < limit && b.moveOne() {
	}
	return b.moves
}

// balance is a rebalance plan under construction.
type balance struct {
	s     *State
	nodes []*nodeLoad // the nodes that are up, sorted by name
	moves []sup.Move
	room  Planned // the moves' targets; the memory that a move frees counts only once it is done
}

// fits reports whether a child can move to a node.
func (b *balance) fits(c *Child, to *nodeLoad) bool {
	return b.s.Ineligible(c, to.node) == "" && b.s.NoRoom(c, to.node.Name, &b.room) == ""
}

// nodeLoad is a node with its planned load.
type nodeLoad struct {
	node      *Node
	load      int
	movable   []*Child // movable children, oldest first; nil once moved
	exhausted bool     // none of its children can move to a less loaded node

	tried map[*nodeLoad]int // per target: entries of movable from this index on are ineligible
}

// takeMovable takes the newest child that can move to the target, or nil. Room only shrinks during
// planning, so each child is examined once.
func (entry *nodeLoad) takeMovable(b *balance, to *nodeLoad) *Child {
	if entry.tried == nil {
		entry.tried = map[*nodeLoad]int{}
	}
	i, tried := entry.tried[to]
	if !tried {
		i = len(entry.movable)
	}
	for i--; i >= 0; i-- {
		if c := entry.movable[i]; c != nil && b.fits(c, to) {
			entry.movable[i], entry.tried[to] = nil, i
			return c
		}
	}
	entry.tried[to] = 0
	return nil
}

func (s *State) newBalance() *balance {
	b := &balance{s: s}
	toward := map[sup.NodeName]int{} // the children that an earlier rebalance is still moving to each node
	for _, m := range s.members {
		up := m.node.Status == MemberUp
		entry := &nodeLoad{node: m.node, load: m.slots.len()}
		for c := range m.slots.all() {
			if c.Spec.PerNode {
				entry.load--
			} else if c.Toward != "" {
				entry.load--
				toward[c.Toward]++
				b.room.Add(c, c.Toward, 1)
			} else if up && s.isMovable(c) && s.isFreelyPlaced(c) {
				entry.movable = append(entry.movable, c)
			}
		}
		if up {
			b.nodes = append(b.nodes, entry)
		}
	}
	for _, entry := range b.nodes {
		entry.load += toward[entry.node.Name]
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
		if entry := b.targetFor(sel.Node, c); entry != nil {
			return entry
		}
		sel.Kind = sel.Fallback
	}
	if sel.Kind == sup.SelectLocalFirst {
		return b.targetFor(b.s.Home(c.Key.Supervisor), c)
	}
	return nil
}

// targetFor returns a node's entry in the plan if the node can take the child.
func (b *balance) targetFor(n sup.NodeName, c *Child) *nodeLoad {
	i, ok := slices.BinarySearchFunc(b.nodes, n, func(entry *nodeLoad, n sup.NodeName) int { return cmp.Compare(entry.node.Name, n) })
	if !ok || n != c.Node && !b.fits(c, b.nodes[i]) {
		return nil
	}
	return b.nodes[i]
}

// addMove adds a move to the plan.
func (b *balance) addMove(c *Child, from, to *nodeLoad) {
	from.load--
	to.load++
	b.room.Add(c, to.node.Name, 1)
	b.moves = append(b.moves, sup.Move{
		Supervisor: c.Key.Supervisor, Child: c.Key.Child, From: from.node.Name, To: to.node.Name, Incarnation: c.Inc,
	})
}

// moveOne moves one child from the fullest possible node to the emptiest eligible one, and reports
// whether it did. Skipped nodes are reconsidered after each move.
func (b *balance) moveOne() bool {
	for {
		from := b.fullest()
		if from == nil {
			return false
		}
		emptiest := slices.Clone(b.nodes)
		slices.SortStableFunc(emptiest, func(x, y *nodeLoad) int { return cmp.Compare(x.load, y.load) })
		for _, to := range emptiest {
			if from.load-to.load < 2 { // a move would not make the two nodes more even
				break
			}
			if c := from.takeMovable(b, to); c != nil {
				b.addMove(c, from, to)
				for _, entry := range b.nodes {
					// The source may now be a target for entry.
					entry.exhausted = entry.exhausted && entry.load-from.load < 2
				}
				return true
			}
		}
		from.exhausted = true
	}
}

func (b *balance) fullest() *nodeLoad {
	var best *nodeLoad
	for _, entry := range b.nodes {
		if !entry.exhausted && (best == nil || entry.load > best.load) {
			best = entry
		}
	}
	return best
}
