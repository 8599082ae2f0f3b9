package model

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// turn is held by a replica during a move (S51).
type turn struct {
	suspended bool // the holder is unreachable
}

// Pace ends the turns whose holders are available, or are not going to start. It runs after the commands of an entry.
func (c *Cluster) Pace() {
	for _, s := range c.Sups {
		for _, ch := range s.Children {
			switch {
			case ch.turn == nil || c.held || s.Op == stopping:
			case ch.rests() || ch.lacksNode() || ch.available():
				ch.turn = nil
			default:
				ch.turn.suspended = ch.lost
			}
		}
	}
}

func (ch *Child) rests() bool { return ch.State == Down && !ch.due }

func (ch *Child) available() bool { return ch.State == Running && !ch.lost }

// hasFreeTurn applies the default max_parallel, which is 1 for the sets of a story.
func (ch *Child) hasFreeTurn() bool {
	return !slices.ContainsFunc(ch.sup.Children, func(x *Child) bool {
		return x != ch && x.turn != nil && x.Spec.ReplicaOf == ch.Spec.ReplicaOf && !x.turn.suspended
	})
}

// awaitedSiblings returns the replicas of which one must serve before ch may stop (S52).
func (ch *Child) awaitedSiblings() (awaited []*Child) {
	for _, x := range ch.sup.Children {
		switch {
		case x == ch, ch.Spec.ReplicaOf == "", x.Spec.ReplicaOf != ch.Spec.ReplicaOf:
		case !ch.available(), ch.sup.inOrder():
		case x.available():
			return nil
		default:
			awaited = append(awaited, x)
		}
	}
	return awaited
}

// mayStart reports whether a replica is on its way to a node, or has one.
func (ch *Child) mayStart() bool { return ch.lost && !ch.owed || !ch.rests() && !ch.lacksNode() }

// holdsMove reports whether ch is the last replica that serves, and waiting could help.
func (ch *Child) holdsMove() bool {
	awaited := ch.awaitedSiblings()
	if n := ch.sup.c.Node(ch.Node); n != nil && n.Leaving {
		return slices.ContainsFunc(awaited, (*Child).mayStart)
	}
	return awaited != nil
}

// takeMoveTurn reports whether a child may move now.
func (ch *Child) takeMoveTurn() bool {
	switch {
	case ch.Spec.ReplicaOf == "" || ch.sup.inOrder():
	case ch.State == Running && (!ch.hasFreeTurn() || ch.holdsMove()):
		return false
	case ch.turn == nil:
		ch.turn = &turn{}
	}
	return true
}

// fitsInPlace reports whether only a drain keeps ch's node from running it with the given spec.
func (ch *Child) fitsInPlace(spec sup.ChildSpec) bool {
	if ch.lost {
		return false
	}
	as, undrained := *ch, *ch.sup.c.Node(ch.Node)
	as.Spec, undrained.Drained = spec, false
	return ch.sup.c.eligibleAs(&as, ch, &undrained)
}

// staysOn reports whether a child restarts on the drained node n for lack of another (S28).
func (ch *Child) staysOn(n *Node) bool {
	c := ch.sup.c
	ranThere := ch.LastNode == n.Name || ch.LastNode == "" && ch.pin() == n.Name && ch.sup.byParent()
	return ranThere && !ch.held() && !slices.ContainsFunc(c.Nodes, func(x *Node) bool { return x.Status() == "up" && c.Eligible(ch, x) })
}

// setClaims reports whether id is that of a set, or lies within the range of a set's replicas. The
// sets of a story have fewer than ten.
func (s *Sup) setClaims(id sup.ChildID) bool {
	return slices.ContainsFunc(s.Children, func(x *Child) bool {
		set := x.Spec.ReplicaOf
		return set != "" && (id == set || id > set+".0" && id <= x.Spec.ID)
	})
}
