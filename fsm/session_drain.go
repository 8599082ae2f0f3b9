package fsm

import (
	"cmp"
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// byOperator is the node_draining reason for a requested drain. A leaving node's event has no
// reason.
const byOperator = "drained by an operator"

// drainNode sets or clears a node's drain flag. The leader moves children away while it is set.
func (tx *txn) drainNode(c *Drain) Result {
	m := tx.member(c.Node)
	if m == nil {
		return refused(tx.nodeNotFound(c.Node))
	}
	outcome := Result{Status: OK, Outcome: &Outcome{Node: c.Node}}
	if m.node.Drained == !c.Undo { // it is already as requested
		return outcome
	}
	for _, child := range m.matching(func(c *Child) bool { return c.Unmovable }) {
		tx.editChild(tx.supervisors.Get(child.Key.Supervisor), child).Unmovable = false
	}
	n := m.edit()
	leaving := n.Leaving()
	n.Drained = !c.Undo
	n.Goodbye = n.Drained && leaving // remembers that a drained node is also shutting down
	tx.noteNode(c.Node)
	switch {
	case leaving || !n.Live(): // the status stays, and the flag takes effect when the node registers again
	case c.Undo:
		n.Status = MemberUp
		tx.stampStatus(n)
		tx.emit(sup.Event{Type: sup.EventNodeUndrained, Node: c.Node})
	default:
		n.Status = MemberDraining
		tx.stampStatus(n)
		tx.emit(sup.Event{Type: sup.EventNodeDraining, Node: c.Node, Reason: byOperator})
	}
	return outcome
}

// Mobility says whether a child can be moved: Now, never (Stays gives the reason), or later if
// neither is set.
type Mobility struct {
	Now   bool
	Stays string
}

// Moves reports whether a placed child's supervisor allows moving it; see Ineligible for possible
// targets. Temporary children are never moved (S3). Children that start in order move one at a
// time (S10), including one that is starting, since a leaving node starts nothing.
func (s *State) Moves(c *Child) Mobility {
	sv := s.supervisors.Get(c.Key.Supervisor)
	switch {
	case sv == nil || s.onHold || sv.record.stopping() || !s.isActiveOnLiveNode(c):
		return Mobility{}
	case c.Started() && c.Spec.Restart.OnNodeLoss() == sup.Remove:
		return Mobility{Stays: "it is temporary and cannot be restarted elsewhere, so it stays until it exits"}
	case c.Schedule != nil, c.Spec.IsJob(): // it is allowed to finish
		return Mobility{}
	case c.Spec.PerNode:
		return Mobility{Stays: "it has per_node"}
	case s.isProtected(c) && !s.Node(c.Node).Leaving():
		return Mobility{}
	case sv.record.Spec.Strategy.InOrder():
		isStarting := c.Phase == Placed && !sv.record.stopsGroup()
		groupIsAtRest := sv.record.Op == nil && !sv.inTransition()
		return Mobility{Now: isStarting || groupIsAtRest}
	}
	return Mobility{Now: sv.record.Op == nil || sv.record.starting() || sv.inRollingUpdate() || sv.record.restarting()}
}

// isActiveOnLiveNode reports whether c is starting or running, and has not lost its node's session.
func (s *State) isActiveOnLiveNode(c *Child) bool {
	return c.isActive() && !s.isLost(c) && !c.Disconnected()
}

// move stops a child so that it can run elsewhere (S16). If its rebalance target is no longer
// eligible, the child stays unless its node is draining.
func (tx *txn) move(c *Move) Result {
	sv := tx.supervisors.Get(c.Key.Supervisor)
	if sv == nil {
		return stale()
	}
	child := sv.children.Get(c.Key.Child)
	if child == nil || c.Inc.IsZero() || child.Inc != c.Inc || !tx.Moves(child).Now {
		return stale()
	}
	if child.Toward != "" && (c.Unfit || !tx.targetEligible(child)) {
		child = tx.editSlot(sv, child)
		tx.setMoveTarget(child, "")
		if tx.Node(child.Node).Status == MemberUp {
			return stale()
		}
	}
	switch freeTurns, paced := tx.MoveTurnsDuring(child, tx.unresponsive); {
	case c.Unfit: // no target can start the command
		tx.editChild(sv, child).Unmovable = true
		return Result{Status: OK}
	case paced && freeTurns == 0 && !c.Force:
		return stale()
	case paced && child.Turn == nil:
		child = tx.setTurn(sv, child, &Turn{Set: child.Spec.ReplicaOf, Healthy: child.Spec.Update.Healthy()})
	}
	tx.stopSlot(sv, child, WhyMove)
	return Result{Status: OK}
}

// targetEligible reports whether the node that a Rebalance chose for a child can take it.
func (s *State) targetEligible(c *Child) bool {
	n := s.Node(c.Toward)
	return n != nil && s.Ineligible(c, n) == ""
}

// Staying lists up to limit children that cannot leave a draining node, with the reasons.
func (s *State) Staying(n sup.NodeName, limit int) (stay []sup.Staying) {
	m := s.member(n)
	if m == nil || m.node.Status != MemberDraining {
		return nil
	}
	var nonePlanned Planned
	for c := range m.slots.all() {
		if len(stay) >= limit {
			break
		}
		if c.Phase == Stopping || c.Spec.PerNode || c.Schedule != nil { // a run leaves by finishing
			continue
		}
		why := s.Moves(c).Stays
		if why == "" {
			why = cmp.Or(s.unplaceableReason(c), s.memoryObstacle(c, &nonePlanned))
		}
		if why == "" {
			why = s.moveObstacle(c)
		}
		if down := s.downPeer(c, nil); down != nil && why != "" {
			why += "; keep the node up, because " + s.describePeerWait(c, down)
		}
		if why != "" {
			stay = append(stay, sup.Staying{Supervisor: c.Key.Supervisor, Child: c.Key.Child, Reason: why})
		}
	}
	return stay
}

// unplaceableReason explains why no node is eligible for a child, or returns "".
func (s *State) unplaceableReason(c *Child) string {
	if p := s.ineligibleReasons(c); p != nil {
		return pendingReason(p)
	}
	return ""
}

// moveObstacle explains why a child is not moved although a node is eligible, or returns "".
func (s *State) moveObstacle(c *Child) string {
	if c.Unmovable {
		return "no other node can start its command; check the program, user, dir, bundles and exec.allow there, " +
			"`supnode secrets list` and `supnode images list`"
	}
	if other := s.awaitedSibling(s.supervisors.Get(c.Key.Supervisor), c, nil); other != nil && s.outlook(other) != outlookRecovering {
		return fmt.Sprintf("it is the last available replica, and %s; `supnode restart %s` moves it anyway",
			s.describeSibling(other), c.Key)
	}
	return ""
}

// rebalance records the planned moves that are still valid. The leader executes them in batches.
func (tx *txn) rebalance(c *Rebalance) Result {
	o := &Outcome{Moves: []sup.Move{}}
	for _, m := range c.Moves[:min(len(c.Moves), MaxMoves)] {
		sv := tx.supervisors.Get(m.Supervisor)
		if sv == nil || sv.record.stopping() {
			continue
		}
		child, to := sv.children.Get(m.Child), tx.Node(m.To)
		mayBeginMove := child.runsAs(m.Incarnation) && child.Toward == "" && child.Node != m.To
		if !mayBeginMove || to == nil || tx.Ineligible(child, to) != "" {
			continue
		}
		child = tx.editSlot(sv, child)
		tx.setMoveTarget(child, m.To)
		o.Moves = append(o.Moves, m)
	}
	return Result{Status: OK, Outcome: o}
}
