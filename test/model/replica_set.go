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

// awaitedSiblings returns the replicas of which one must serve before ch may stop (S52).
func (ch *Child) awaitedSiblings() (awaited []*Child) {
	for _, x := range ch.sup.Children {
		switch {
		case x == ch, x.parked != "", ch.Spec.ReplicaOf == "", x.Spec.ReplicaOf != ch.Spec.ReplicaOf && !x.succeeds(ch.Spec.ReplicaOf):
		case !ch.available(), ch.sup.inOrder():
		case ch.isScaledAway() && ch.sup.listed(x.Spec.ID) == nil && !x.isRenamed() && !x.succeeds(ch.Spec.ReplicaOf):
		case x.available() && x.part != begins:
			return nil
		case !x.isScaledAway() || x.sup.change.cancelled:
			awaited = append(awaited, x)
		}
	}
	return awaited
}

// awaitedInTurn is awaitedSiblings for a turn in an apply, which does not wait if they all stay stopped (S47).
func (ch *Child) awaitedInTurn() []*Child {
	awaited := ch.awaitedSiblings()
	if ch.isScaledAway() || slices.ContainsFunc(awaited, func(x *Child) bool { return !x.byHand && x.then != keep }) {
		return awaited
	}
	return nil
}

// isScaledAway reports whether the apply in progress lowers the count of ch's set to exclude it.
func (ch *Child) isScaledAway() bool {
	s := ch.sup
	return (ch.in(stepQueued) || ch.in(stepActive)) && s.singly() && s.change.next != nil && s.listed(ch.Spec.ID) == nil &&
		(ch.step.successor == "" || s.listed(ch.Spec.ReplicaOf+".1") != nil)
}

// continues reports whether the manifest being applied has a replica of a set.
func (s *Sup) continues(set sup.ChildID) bool {
	return slices.ContainsFunc(s.change.next.Children, func(x sup.ChildSpec) bool { return x.ReplicaOf == set })
}

// isRenamed reports whether the manifest being applied removes a replica's set, and has successors
// for it and all before it.
func (ch *Child) isRenamed() bool {
	s, set := ch.sup, ch.Spec.ReplicaOf
	lacksSuccessor := func(x *Child) bool { return x.Spec.ReplicaOf == set && x.step != nil && x.step.successor == "" }
	return !s.continues(set) && ch.step != nil &&
		!slices.ContainsFunc(s.Children[:slices.Index(s.Children, ch)+1], lacksSuccessor)
}

// succeeds reports whether ch has replaced a replica of a set that the manifest being applied removes.
func (ch *Child) succeeds(set sup.ChildID) bool {
	s := ch.sup
	return set != "" && ch.step != nil && ch.step.successor == ch.Spec.ID && ch.step.previous != nil &&
		ch.step.previous.spec.ReplicaOf == set && s.singly() && s.change.next != nil && s.listed(set+".1") == nil
}

// mayStart reports whether a replica is on its way to a node, or has one.
func (ch *Child) mayStart() bool { return ch.lost && !ch.owed || !ch.rests() && !ch.lacksNode() }

// mayRecover reports whether a rollout waits for a replica instead of failing.
func (ch *Child) mayRecover() bool {
	crashed := ch.turn == nil && ch.State != Running && (ch.Exit == sup.ExitError || ch.Exit == sup.ExitKilled)
	return ch.in(stepQueued) || ch.lost && !ch.owed || ch.mayStart() && !crashed
}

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
		ch.turn = &turn{set: ch.Spec.ReplicaOf}
	}
	return true
}

func (ch *Child) reserves(n *Node) bool {
	return (!ch.held() || ch.owed) && ch.turn != nil && ch.turn.node == n.Name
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
