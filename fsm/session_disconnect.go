package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// A command with on_disconnect: keep outlives its node's lease, so the end of a session does not
// show that it has exited. Its slot stays on the node, marked as disconnected, until the node
// resumes or there is evidence that the command is dead (K1, K2). See also session_orphan.go.

const whyReleased = "its node was released by an operator"

// NeedsRelease reports whether commands may still be running on a down node.
func (s *State) NeedsRelease(n sup.NodeName) bool {
	m := s.member(n)
	return m != nil && !m.node.Live() && (m.slots.len() > 0 || len(s.Orphans(n)) > 0)
}

// ReleaseRequired is the error for removing or replacing a node that NeedsRelease.
func ReleaseRequired(n sup.NodeName) *sup.Problem {
	return &sup.Problem{Code: sup.CodeNodeInUse, Node: n, Detail: fmt.Sprintf(
		"node %s may still be running commands with on_disconnect: keep; make sure that they are dead, "+
			"then run `supnode nodes release %s`", n, n)}
}

// canResume reports whether the state still accounts for the commands that a registering process
// has kept running. It does not after a Bump, a proof of death, a release, a removal or a
// registration by a copy of the node (K3).
func (s *State) canResume(c *Register) bool {
	n := s.Node(c.Node)
	sameInstance := n != nil && n.ID == c.ID && !otherInstance(n.Instance, c.Instance)
	return sameInstance && n.Session.Gen == s.gen && (n.Live() || s.NeedsRelease(n.Name))
}

// editSlots calls edit with an editable copy of each slot of m that matches.
func (tx *txn) editSlots(m *member, match func(*Child) bool, edit func(*Child)) {
	for _, c := range m.matching(match) {
		c = tx.editSlot(tx.supervisors.Get(c.Key.Supervisor), c)
		edit(c)
	}
}

// markDisconnected marks the commands with on_disconnect: keep on a live node, so that the end of its
// session does not free their slots. The caller must then end the session. The mark is at least 1, because
// 0 means connected.
func (tx *txn) markDisconnected(m *member) {
	tx.editSlots(m, (*Child).SurvivesDisconnect, func(c *Child) { c.DisconnectedAt = max(tx.clock, 1) })
}

// disconnect ends a live session without evidence that the node's processes are dead.
func (tx *txn) disconnect(m *member, why string, crash *sup.Crash) {
	tx.markDisconnected(m)
	tx.setNode(m, MemberDown)
	tx.loseNode(m, why, byFailure, crash)
	tx.emitForDisconnected(m, sup.EventChildDisconnected)
	if tx.has(feature.LostMembers) {
		firstStart := func(c *Child) bool { return c.Spec.PerNode && c.Phase == Placed && !c.Started() }
		for _, c := range m.matching(firstStart) {
			switch sv := tx.supervisors.Get(c.Key.Supervisor); {
			case c.Step == nil:
				tx.excuseMember(sv, c)
			case slices.Contains(sv.record.Op.Unpaired, c.Spec.ReplicaOf):
				tx.endTurn(sv, tx.excuseMember(sv, c))
			}
		}
	}
}

// reconnect moves the disconnected slots into the member's new session.
func (tx *txn) reconnect(m *member) {
	tx.editSlots(m, (*Child).Disconnected, func(c *Child) { c.DisconnectedAt, c.Session = 0, m.node.Session })
}

func (tx *txn) emitForDisconnected(m *member, t sup.EventType) {
	for _, c := range m.matching((*Child).Disconnected) {
		tx.emit(sup.Event{Type: t, Supervisor: c.Key.Supervisor, Child: c.Key.Child, Node: c.Node, Incarnation: c.Inc.Token()})
	}
}

// freeDisconnected frees the slots of a member that was down, now that its commands are known to be dead.
func (tx *txn) freeDisconnected(m *member, why string) {
	tx.editSlots(m, (*Child).Disconnected, func(c *Child) { c.DisconnectedAt = 0 })
	tx.loseSlots(m, Loss{Why: why, Failed: true})
}

// releaseNode frees the disconnected slots of a down node, on the operator's word that its commands are
// dead.
func (tx *txn) releaseNode(c *ReleaseNode) Result {
	m := tx.member(c.Node)
	switch {
	case m == nil:
		return refused(tx.nodeNotFound(c.Node))
	case m.node.Live():
		return refused(&sup.Problem{Code: sup.CodeNodeInUse, Node: c.Node, Detail: fmt.Sprintf(
			"cannot release node %s because it is %s; to move its children, run `supnode nodes drain %s`",
			c.Node, m.node.Status, c.Node)})
	case tx.NeedsRelease(c.Node):
		tx.emit(sup.Event{Type: sup.EventNodeReleased, Node: c.Node})
		tx.forgetOrphans(c.Node)
		tx.freeDisconnected(m, whyReleased)
	}
	return Result{Status: OK, Outcome: &Outcome{Node: c.Node}}
}
