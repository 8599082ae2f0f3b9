package model

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// turn is held by a child during a planned replacement (S51).
type turn struct {
	set       sup.ChildID
	node      sup.NodeName // the vacated place, which is reserved (S58)
	inPlace   bool         // the successor may start there although the node is drained
	suspended bool         // the holder is unreachable
}

func (ch *Child) rests() bool { return ch.State == Down && !ch.due }

func (ch *Child) available() bool { return ch.State == Running && !ch.lost }

func (ch *Child) endTurn() {
	if ch.turn = nil; ch.in(stepActive) {
		ch.step.state = stepDone
	}
}

// hasFreeTurn applies the default max_parallel, which is 1 for the sets of a story.
func (ch *Child) hasFreeTurn() bool {
	return !slices.ContainsFunc(ch.sup.Children, func(x *Child) bool {
		return x != ch && x.turn != nil && x.turn.set == ch.Spec.ReplicaOf && !x.turn.suspended
	})
}

// isLastAvailable reports whether ch must wait for a sibling to recover (S52).
func (ch *Child) isLastAvailable() (awaits bool) {
	for _, x := range ch.sup.Children {
		switch {
		case x == ch, x.Spec.ReplicaOf == "", x.Spec.ReplicaOf != ch.Spec.ReplicaOf, x.rests(), x.lacksNode(), x.lost:
		case x.available():
			return false
		default:
			awaits = true
		}
	}
	return awaits && ch.available()
}

// takeMoveTurn reports whether a child may move now.
func (ch *Child) takeMoveTurn() bool {
	switch {
	case ch.Spec.ReplicaOf == "" || ch.sup.inOrder():
	case ch.State == Running && (!ch.hasFreeTurn() || ch.isLastAvailable()):
		return false
	case ch.turn == nil:
		ch.turn = &turn{set: ch.Spec.ReplicaOf}
	}
	return true
}

func (ch *Child) reserves(n *Node) bool {
	return (!ch.held() || ch.owed) && ch.turn != nil && ch.turn.node == n.Name
}
