package fsm

import (
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// A child without an eligible node is pending (S19). That does not count as a restart, and waiting
// requests are answered. An ordered start stays blocked, but an apply may interrupt it.

// unplaced records that the leader found no eligible node. A first start fails (S12, S31); any
// other slot stays pending (S19).
func (tx *txn) unplaced(u Unplaceable) {
	sv := tx.supervisors.Get(u.Key.Supervisor)
	if sv == nil || tx.onHold {
		return
	}
	c := sv.children.Get(u.Key.Child)
	if c == nil || !c.isPlaceableAt(tx.clock) {
		return
	}
	if u.Seat != 0 && u.Seat != c.Seat { // the leader's decision concerns an earlier wait
		return
	}
	p := u.Problem
	p.Supervisor, p.Child = u.Key.Supervisor, u.Key.Child
	reason := pendingReason(&p)
	if p.Detail == "" { // the leader may leave the message to Apply
		p.Detail = tx.text("no eligible node: ") + strings.TrimPrefix(reason, string(p.Code)+": ")
	}
	// First decide whether the operation in progress continues without the child, or fails.
	if tx.awaitsOwnNode(c.Spec) {
		tx.excuseMember(sv, c)
	} else if c.Started() && tx.mayStayPending(sv, c) {
		tx.finishPart(sv, c, nil)
	} else if c.inStep(stepActive) && sv.record.restarting() {
		tx.failRollout(sv, new(p))
	}
	c = sv.children.Get(u.Key.Child)
	// Then decide about the child. A first start is given up, except in a Compose project or a restarting
	// subtree, and so is the replacement of a running child. Any other child stays pending.
	if sv.isService(c) && !c.Started() && c.Part == partNone {
		c = tx.reportFailedService(sv, c, new(p))
	} else if !c.Started() && !tx.isRestartingSubtree(sv) || c.replacesRunningChild() {
		tx.abandonStart(sv, c, &p)
		return
	}
	p.Detail = truncate(p.Detail, MaxDetail) + tx.text("; the child is pending until a node is eligible")
	if c.PendingReason != reason {
		c = tx.editChild(sv, c)
		c.PendingReason = reason
	}
	tx.waitsForNode(sv, c, &p)
}

// mayStayPending reports whether a rollout continues although the child in turn has no node: the child had
// no node before the rollout either, or its node has failed. In an apply, this holds only for replicas
// and peers.
func (s *State) mayStayPending(sv *supervisor, c *Child) bool {
	if !c.inStep(stepActive) || c.Spec.ReplicaOf == "" && !sv.record.restarting() && !s.hasPeers(c) {
		return false
	}
	wasDown := c.Swap != nil && c.Swap.Down
	lostItsNode := c.LastExit != nil && c.LastExit.Reason == sup.ExitNodeDown
	return wasDown || lostItsNode
}

// waitsForNode notifies waiting requests that a child, or a restarting descendant, is pending. An
// apply ends without the child, except under a group strategy, where it continues once a node is
// eligible.
func (tx *txn) waitsForNode(sv *supervisor, c *Child, p *sup.Problem) {
	c = tx.answerStartWaiters(sv, c, p)
	earlierFailures := 0 // how many children had failed in this apply before c
	if sv.record.applying() {
		earlierFailures = sv.record.Op.Missed
	}
	tx.finishPart(sv, c, p)
	if sv.record.Spec.Strategy.InOrder() {
		if sv.record.awaitsRollout() {
			tx.failRollout(sv, p)
		}
		if sv.record.applying() {
			cause, consequence := p, tx.text("; the apply continues once the child has started")+tx.removedSuffix(earlierFailures)
			// An apply that was reverted to undecodable arguments (awaitDecoder) reports its own failure.
			if op := sv.record.Op; op.Early && p.Code == sup.CodeInitFailed {
				cause, consequence = op.Problem, tx.endedEarly()
			}
			tx.answerApplyEarly(sv, c, cause, consequence)
		}
		tx.touch(sv) // a queued apply may now take over
	}
	if tx.isRestartingSubtree(sv) {
		parent, sub := tx.parent(sv.record.Name)
		tx.waitsForNode(parent, sub, p)
	}
}

// place applies a placement if its preconditions hold, and ignores it otherwise.
func (tx *txn) place(choice Placement) {
	sv := tx.supervisors.Get(choice.Key.Supervisor)
	if sv == nil || tx.onHold {
		return
	}
	c, m := sv.children.Get(choice.Key.Child), tx.member(choice.Node)
	switch {
	case c == nil || c.Phase != Unplaced || !c.isPlaceableAt(tx.clock):
		return
	case !m.takesPlacementsIn(choice.Session) || tx.Ineligible(c, m.node) != "":
		return
	}
	if c.Schedule != nil && !tx.admitAttempt(sv, c) {
		return
	}
	if sel := tx.Selector(c); sel.MovesCursor(choice.Node) && sv.record.Cursor != choice.Node {
		tx.edit(sv).Cursor = choice.Node
	}
	tx.assignNode(sv, c, m)
}

// takesPlacementsIn reports whether the node still has the session that the leader chose, and is not
// restarting in place. m may be nil.
func (m *member) takesPlacementsIn(session sup.Session) bool {
	return m != nil && m.node.Session == session && !m.node.Restarting()
}
