package fsm

import (
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// In a restart in place, a node executes a new binary and keeps its session. It announces the restart,
// extends its lease to cover the gap, and then resumes.

// restartStep applies a step of a restart in place (U1).
func (tx *txn) restartStep(c *RestartStep) Result {
	m := tx.member(c.Node)
	switch {
	case m == nil || !m.node.Live() || m.node.Session != c.Session || c.Seq < m.node.RestartSeq:
		return stale()
	case c.Seq == m.node.RestartSeq: // the step is repeated
		return Result{Status: OK}
	case c.Announce != nil:
		if why := tx.restartObstacle(m.node, c.Announce); why != "" {
			return refused(&sup.Problem{Code: sup.CodeRestartFailed, Node: c.Node, Detail: why})
		}
		tx.announceRestart(m.edit(), c.Announce)
	case c.Extend > 0 && c.Extend <= int64(MaxLeaseTTL):
		n := m.edit()
		n.ExtendedUntil = max(n.ExtendedUntil, tx.clock+Lease{TTL: max(c.Extend, tx.WaitLease().TTL)}.Wait())
		if n.Restarting() {
			n.Restart = n.Restart.with(sup.RestartExecuting, "")
		}
	case c.Resume != nil:
		tx.resumeNode(m.edit(), c.Resume)
	default:
		return stale()
	}
	m.edit().RestartSeq = c.Seq
	tx.noteNode(c.Node)
	return Result{Status: OK}
}

// restartObstacle explains why a node must not begin a restart, or returns "" (U2).
func (s *State) restartObstacle(n *Node, to *Restarting) string {
	switch {
	case n.Leaving():
		return "it is leaving the cluster"
	case to.Level < uint64(s.version):
		return fmt.Sprintf("the installed binary supports cluster version %d, but the cluster is at %d", to.Level, s.version)
	}
	servers, otherServersUp := s.ServerCount(), 0
	for o := range s.Nodes() {
		if o == n {
			continue
		}
		bothAreServers := n.Voter && o.Voter
		oneIsTheOnlyServer := servers == 1 && (n.Voter || o.Voter)
		if o.Restarting() && (bothAreServers || oneIsTheOnlyServer) {
			return fmt.Sprintf("node %s is restarting; wait until it has finished", o.Name)
		}
		if o.Voter && o.Live() && !o.Leaving() {
			otherServersUp++
		}
	}
	if n.Voter && servers > 1 && otherServersUp <= servers/2 {
		return fmt.Sprintf("the cluster would have no quorum, with only %d of %d servers up; see `supnode servers list`",
			otherServersUp, servers)
	}
	return ""
}

func (tx *txn) announceRestart(n *Node, c *Restarting) {
	next := &NodeRestart{Attempt: 1, Status: sup.RestartMovingActors, Version: truncate(c.Version, maxReason), Guardian: c.Guardian}
	if n.Restart != nil {
		next.Attempt += n.Restart.Attempt
	}
	n.Restart, n.Level = next, min(n.Level, c.Level) // the restart may fail, so an Upgrade must suit both binaries
	tx.emit(sup.Event{Type: sup.EventNodeRestarting, Node: n.Name, Reason: next.Version, By: truncate(c.By, maxReason)})
}

// resumeNode ends a node's extended lease and its restart (U5).
func (tx *txn) resumeNode(n *Node, c *Resumed) {
	n.ExtendedUntil = 0
	if c.Crash != "" {
		n.Level, n.Loopback = c.Level, c.Loopback
		tx.replaceProcess(n, c)
		tx.emit(sup.Event{Type: sup.EventNodeCrashed, Node: n.Name, Reason: truncate(c.Crash, maxReason)})
		return
	}
	if !n.Restart.unfinished() {
		return
	}
	n.Level, n.Loopback = c.Level, c.Loopback
	if c.Failure != "" {
		n.Restart = n.Restart.with(sup.RestartFailed, truncate(c.Failure, MaxDetail))
		tx.emit(sup.Event{Type: sup.EventNodeRestartFailed, Node: n.Name, Reason: truncate(c.Failure, maxReason)})
		return
	}
	n.Restart = n.Restart.with(sup.RestartDone, "")
	tx.replaceProcess(n, c)
	tx.emit(sup.Event{Type: sup.EventNodeRestarted, Node: n.Name, Reason: n.Restart.Version})
}

// replaceProcess records that another process continues the session of n.
func (tx *txn) replaceProcess(n *Node, c *Resumed) {
	n.Admin, n.Tags, n.Behaviors = c.Admin, c.Tags, c.Behaviors
	tx.failDeliveries(n.Name)
	tx.reviewPerNodeSets(n.Name)
}

// ServerCount returns the number of servers, including those that are joining.
func (s *State) ServerCount() (count int) {
	if s.servers != nil {
		return len(s.servers)
	}
	for n := range s.Nodes() {
		if n.Voter {
			count++
		}
	}
	return count
}
