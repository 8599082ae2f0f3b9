package leader

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/lease"
)

// handleRestartStep proposes a step of a restart in place (U1). Agents repeat a step until it is
// answered.
func (m *Machine) handleRestartStep(s *stream, c *fsm.RestartStep) {
	if s.restartStepPending || c.Node != s.node {
		return
	}
	if !feature.RestartInPlace.In(m.st.Version()) { // the entry needs that version
		m.answerRestart(s, c, "this requires a newer cluster version; run `supnode cluster upgrade`")
		return
	}
	if m.mutant(ExtendBeforeCommit) && c.Extend > 0 {
		m.answerRestart(s, c, "")
	}
	it := newItem(fsm.Command{RestartStep: c}, s.id)
	if n := m.st.Node(c.Node); c.Extend > 0 && m.isRestartingOnlyServer(n) {
		m.serverExtension = it
		m.extendAgents(true)
		return
	}
	m.queueRestartStep(it)
}

// isRestartingOnlyServer reports whether n is the cluster's only server and is restarting in place.
func (m *Machine) isRestartingOnlyServer(n *fsm.Node) bool {
	return n != nil && n.Voter && n.Restarting() && m.st.ServerCount() == 1
}

// isResumedOnlyServer reports whether n is the cluster's only server and is no longer restarting.
func (m *Machine) isResumedOnlyServer(n *fsm.Node) bool {
	return n != nil && n.Voter && !n.Restarting() && m.st.ServerCount() == 1
}

func (m *Machine) queueRestartStep(it *item) {
	if s := m.streams[it.stream]; s != nil {
		s.restartStepPending = true
		m.queues.agents = append(m.queues.agents, it)
	}
}

// extendAgents proposes the extension of a cluster's only server once its agents have extended
// their leases, which nothing renews during its restart (U4). If ask is set, it asks the agents
// that have not yet done so.
func (m *Machine) extendAgents(ask bool) {
	it, ready := m.serverExtension, true
	if it == nil {
		return
	}
	c := it.cmd.RestartStep
	for n := range m.st.Nodes() {
		v := m.syncMember(n)
		covered := v.extended && n.ExtendedUntil >= m.clusterTime()+c.Extend
		needsExtension := n.Name != c.Node && v.isActive() && !covered
		if !needsExtension || m.mutant(AgentsNotExtended) {
			continue
		}
		if ready = false; !ask {
			return
		}
		if v.connected() {
			m.send(v.stream, lease.ToAgent{Extend: new(v.session)})
		}
	}
	if ready {
		m.serverExtension = nil
		m.queueRestartStep(it)
	}
}

// retractAgents ends the extensions that extendAgents asked for.
func (m *Machine) retractAgents() {
	m.serverExtension = nil
	for n := range m.st.Nodes() {
		if v := m.syncMember(n); v.connected() && !n.Voter && !v.restarting {
			v.extended = false
			m.send(v.stream, lease.ToAgent{Retract: true})
		}
	}
}

// restartStepApplied answers a committed step. An extension is a lease, so a session whose end is
// proposed gets none (L4).
func (m *Machine) restartStepApplied(it *item, res fsm.Result) {
	c, s := it.cmd.RestartStep, m.streams[it.stream]
	if s != nil {
		s.restartStepPending = false
	}
	switch v := m.syncMemberByName(c.Node); {
	case s == nil || v == nil || res.Status == fsm.Stale:
	case res.Problem != nil:
		m.answerRestart(s, c, res.Problem.Detail)
	case v.live && v.session == c.Session && !v.down:
		v.extended = c.Extend > 0
		m.answerRestart(s, c, "")
	}
	if c.Resume != nil {
		m.detector.scheduleCheck(m.now) // the session may time out sooner now
		if n := m.st.Node(c.Node); c.Resume.Failure != "" && m.isResumedOnlyServer(n) {
			m.retractAgents()
		}
	}
	m.extendAgents(false)
}

func (m *Machine) answerRestart(s *stream, c *fsm.RestartStep, refused string) {
	m.send(s, lease.ToAgent{RestartStep: &lease.RestartReply{Session: c.Session, Seq: c.Seq, Refused: refused}})
}

// timeoutAt returns the earliest time at which a session may time out, given the grants so far (L2,
// L3, U4).
func (m *Machine) timeoutAt(v *member, n *fsm.Node) Instant {
	if m.cfg.local && v.name == m.cfg.Name {
		return never
	}
	at := max(v.expiry+1, m.earliestTimeout)
	if n.ExtendedUntil != 0 && !m.mutant(ExtensionIgnored) {
		at = max(at, m.instantOf(n.ExtendedUntil)+1)
	}
	return at
}

// noteRestart tracks whether a node is restarting. A leave takes precedence, and the in-place stops
// of a restart end with it.
func (v *member) noteRestart(n *fsm.Node) {
	was := v.restarting
	v.restarting = n.Restarting() && !v.leaving
	if was && !v.restarting {
		v.stopped = nil
	}
}

// departs reports whether a child leaves its node if that node departs. A restart keeps the
// commands (U3).
func (v *member) departs(c *fsm.Child) bool { return !v.restarting || laneOf(c) != laneCommands }

// fitsElsewhere reports whether another node could take a child, now or once it is connected.
func (m *Machine) fitsElsewhere(c *fsm.Child) bool {
	for n := range m.st.Nodes() {
		if n.Name != c.Node && m.st.Ineligible(c, n) == "" {
			return true
		}
	}
	return false
}
