package fsm

import (
	"fmt"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// register gives a node a new session, and ends the one that it replaces (A4, P1).
func (tx *txn) register(c *Register) Result {
	i, known := tx.memberAt(c.Node)
	var current sup.Session
	if known {
		n := tx.members[i].node
		current = n.Session
		switch successor := tx.Succeeds(c.Node, c.ID); {
		case n.ID != c.ID && successor && (n.Live() || tx.NeedsRelease(n.Name)): // the previous host may run children
			return Result{Status: Stale, Nonce: c.Nonce, Session: current}
		case n.ID != c.ID && !successor:
			remedy := fmt.Sprintf("run `supnode nodes rm %s` if the previous node is permanently gone", c.Node)
			if n.Voter {
				remedy = "restore the directory"
				if tx.has(feature.RecordedServers) {
					// A server that is in its own cluster.servers waits for its replacement instead of registering. This
					// one was promoted later, and exits. The text is not stored, so it needs no feature.
					remedy += fmt.Sprintf(", or run `supnode servers rm %[1]s` and `supnode nodes rm %[1]s`, "+
						"start the node again and run `supnode servers add %[1]s`", c.Node)
				}
			}
			return Result{Status: Refused, Nonce: c.Nonce, Session: current, Problem: &sup.Problem{
				Code: sup.CodeNodeInUse, Node: c.Node,
				Detail: fmt.Sprintf("the name %s belongs to the node with id %s, this one has id %s: its data directory was emptied or "+
					"replaced; give the node another name, or %s", c.Node, n.ID, c.ID, remedy),
			}}
		}
	}
	if tx.has(feature.VersionedCluster) && c.Level < uint64(tx.version) {
		return Result{Status: Refused, Nonce: c.Nonce, Session: current, Problem: ReadsLess(c.Node, int(c.Level), tx.version)}
	}
	if c.Replaces != current {
		return Result{Status: Stale, Nonce: c.Nonce, Session: current}
	}
	if c.Resumes && !tx.canResume(c) {
		return Result{Status: Stale, Nonce: c.Nonce, Session: current, CannotResume: true}
	}
	if known && tx.Displaces(tx.members[i].node, tx.members[i].node.Instance, c.Instance) {
		return Result{Status: Stale, Nonce: c.Nonce, Session: current}
	}
	if !known {
		if len(tx.members) >= MaxNodes {
			return Result{Status: Refused, Nonce: c.Nonce, Problem: tx.quota("", "", "nodes", MaxNodes)}
		}
		tx.insertMember(i, &member{node: &Node{Name: c.Node, Status: MemberLeft}})
	}
	tx.clearForgotten(c.Node)
	voter := c.Voter
	if tx.servers != nil {
		voter = tx.isServer(c.Node)
	}
	m := tx.members[i]
	wasLive, drained := m.node.Live(), m.node.Drained
	if !c.Resumes {
		tx.forgetOrphans(c.Node)
	} else if wasLive {
		tx.markDisconnected(m)
	}
	tx.session++
	m.node = &Node{
		Name: c.Node, ID: c.ID, Session: sup.Session{Gen: tx.gen, Seq: tx.session}, Status: MemberUp, Addr: c.Addr, Admin: c.Admin,
		Voter: voter, Tags: c.Tags, Behaviors: c.Behaviors, Level: c.Level, Drained: drained,
		Losses: m.node.Losses, Shutdown: m.node.Shutdown, Loopback: c.Loopback,
	}
	if tx.has(feature.NodeInstances) {
		m.node.Instance = c.Instance
	}
	if drained {
		m.node.Status = MemberDraining
	}
	tx.stampStatus(m.node)
	tx.noteNode(c.Node)
	tx.failDeliveries(c.Node)
	switch {
	case !wasLive && c.Resumes:
		tx.emitForDisconnected(m, sup.EventChildReconnected)
	case !wasLive:
		tx.freeDisconnected(m, whyReregistered)
		tx.suspectLate(c.Crash)
	case c.Crash != nil:
		tx.loseNode(m, tx.crashText(c.Crash), byFailure, c.Crash)
	default:
		tx.loseNode(m, whyReregistered, byFailure, nil)
	}
	tx.reconnect(m)
	tx.reviewPerNodeSets(c.Node)
	tx.emit(sup.Event{Type: sup.EventNodeJoined, Node: c.Node})
	if drained {
		tx.emit(sup.Event{Type: sup.EventNodeDraining, Node: c.Node, Reason: byOperator})
	}
	if !c.Reconnects { // a new process ends the shutdown of the cluster
		tx.setShutdown(false)
	} else if m.node.Shutdown { // the node missed the cluster's shutdown, and would get every unpinned child
		tx.leave(&Leave{Node: c.Node, Session: m.node.Session, Paced: true})
	}
	return Result{Status: OK, Nonce: c.Nonce, Session: m.node.Session}
}

// Displaces reports whether a registration by the instance claimant would end a session of n whose holder
// may still run children (P5). An instance identifies the lock on a data directory during one boot. A
// claimant with the holder's instance has taken that lock, which proves that the holder is gone. The only
// server is exempt, because a copy of it would be a separate cluster.
func (s *State) Displaces(n *Node, holder, claimant uint64) bool {
	return n.Live() && otherInstance(holder, claimant) && (!n.Voter || s.ServerCount() > 1)
}

// otherInstance reports whether two instances are known to differ. Older releases report none.
func otherInstance(a, b uint64) bool { return a != b && a != 0 && b != 0 }

// leave begins a graceful leave. The node gets no new children, and its children move without
// counting as restarts (P3).
func (tx *txn) leave(c *Leave) Result {
	m := tx.member(c.Node)
	if !m.isLiveIn(c.Session) || m.node.Leaving() {
		return stale()
	}
	if m.node.Drained {
		m.edit().Goodbye = true
		tx.noteNode(c.Node)
	} else {
		tx.setNode(m, MemberDraining)
		tx.emit(sup.Event{Type: sup.EventNodeDraining, Node: c.Node})
	}
	if c.Paced { // the leader moves the children gradually
		return Result{Status: OK}
	}
	for _, slot := range tx.affected(m) {
		sv := tx.supervisors.Get(slot.Key.Supervisor)
		if slot.Phase != Stopping && !sv.stopsInOrder(slot) {
			tx.stopSlot(sv, slot, WhyMove)
		}
	}
	return Result{Status: OK}
}

// stopsInOrder reports whether a supervisor stop, group restart or apply is going to stop c. A move
// must not disturb the order of that operation.
func (sv *supervisor) stopsInOrder(c *Child) bool {
	return sv.record.Status == sup.StatusStopping || sv.inStoppingGroup(c) || c.stoppedByApply() && !sv.inRollingUpdate()
}

// nodeLeft ends the session of a node that has stopped all its children. It frees the slots of those
// that had not moved to another node by then.
func (tx *txn) nodeLeft(c *Left) Result {
	m := tx.member(c.Node)
	if !m.isLiveIn(c.Session) {
		return stale()
	}
	tx.setNode(m, MemberLeft)
	tx.forgetOrphans(c.Node)
	e := sup.Event{Type: sup.EventNodeLeft, Node: c.Node}
	if c.Why != "" && m.slots.len() > 0 {
		e.Reason = truncate(c.Why, maxReason)
		for _, slot := range tx.affected(m) {
			e.AffectedChildren = append(e.AffectedChildren, slot.Key)
		}
	}
	tx.emit(e)
	tx.loseNode(m, whyLeft, byLeave, nil)
	return Result{Status: OK}
}

func (tx *txn) setNode(m *member, status NodeStatus) {
	n := m.edit()
	n.Status = status
	if !n.Live() {
		n.Goodbye = false
	}
	tx.stampStatus(n)
	tx.noteNode(n.Name)
}

// ReadsLess returns the problem for a node that does not support the cluster version (E2).
func ReadsLess(n sup.NodeName, reads, version int) *sup.Problem {
	return &sup.Problem{Code: sup.CodeOlderNodes, Node: n, Detail: fmt.Sprintf(
		"node %s supports cluster version %d, but this cluster is at %d: install the version that the other nodes run", n, reads, version)}
}
