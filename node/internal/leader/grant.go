package leader

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/timeleft"
	sup "github.com/supnode/supnode/supervisor"
)

// renewal is a lease request that waits for a later confirmation (L1).
type renewal struct {
	stream    uint64
	node      sup.NodeName
	session   sup.Session
	seq       uint64
	arrivedAt Instant // when the renewal arrived, or later
}

// timeoutStart returns the time from which the session's timeout (Machine.downAfter) counts once r
// is confirmed, which is r's arrival. The agent counts its lease from before it sent r (A1), so a
// late grant does not extend the life of any child.
func (r renewal) timeoutStart(confirmed Instant, renewInterval int64, x Mutant) Instant {
	switch x {
	case WaitFromEarlierRenewal:
		return r.arrivedAt - renewInterval
	case WaitFromConfirmation:
		return confirmed
	}
	return r.arrivedAt
}

// grants batches renewals. A stream's newest renewal replaces its previous one.
type grants struct {
	waiting   []renewal
	confirmAt Instant // when to begin the confirmation of waiting; never if it is empty
}

func newGrants() grants { return grants{confirmAt: never} }

// due returns when the confirmation of the queued renewals must begin.
func (g *grants) due(inFlight int) Instant {
	if len(g.waiting) == 0 || inFlight >= MaxInFlight {
		return never // wait for a confirmation in flight to finish
	}
	return g.confirmAt
}

// handleRenew queues a renewal. It does not wait for a batch if it is the session's first in this
// term, if less than half the lease remains, or if it will be refused.
func (m *Machine) handleRenew(s *stream, r *lease.Renew) {
	v, urgent := m.syncMemberByName(s.node), true
	fromHolder := v != nil && v.live && v.stream == s && v.session == r.Session
	returned := fromHolder && s.session != r.Session
	s.session = r.Session
	if returned { // a stale frame named another session, so orders were missed
		m.recordContact(v)
		m.orderAllSlots(v)
		m.placer.rescan = true
	}
	if v != nil && v.hasLiveSession(r.Session) {
		if v.stream == s {
			v.renewedAt = m.now
			m.recordContact(v)
			m.paceStarts(v, r)
		}
		if r.Left == 0 && !v.granted {
			v.awaitsFirstGrant = true
		}
		urgent = !v.granted || timeleft.IsUrgent(m.st.Lease().TTL, r.Left)
	}
	w := renewal{stream: s.id, node: s.node, session: r.Session, seq: r.Seq, arrivedAt: m.now}
	if m.mutant(GrantBeforeCommit) {
		m.answerRenewals([]renewal{w})
		return
	}
	m.grants.waiting = queueRenewal(m.grants.waiting, w)
	n := m.st.Node(s.node)
	at := m.now + m.batchDelay()
	if urgent {
		at = min(at, m.urgentAt(n))
	}
	m.grants.confirmAt = min(m.grants.confirmAt, at)
}

// minBatchedNodes is the size from which a cluster batches renewals.
// Each node renews once per renewal interval, so a leader begins at most about this many rounds in
// that interval, whatever the size of the cluster.
const minBatchedNodes = 20

// batchDelay returns how long a renewal may wait for its confirmation to begin. A node
// tolerates that much less silence, and has that much less of its lease when the leader fails.
func (m *Machine) batchDelay() int64 {
	switch renewInterval := m.st.Lease().H; {
	case m.mutant(RoundsAlwaysBatched):
		return renewInterval
	case m.liveSessions >= minBatchedNodes || m.cfg.MinStagger > 0:
		return renewInterval / minBatchedNodes
	}
	return 0
}

// urgentAt returns when to confirm an urgent renewal. A large cluster batches even those briefly:
// overload makes all renewals urgent, and a round for each would add to it.
func (m *Machine) urgentAt(n *fsm.Node) Instant { return m.now + m.stagger(n)/20 }

// renewBeforeHello queues a renewal sent ahead of its stream's Hello, which may be large. Renewals for
// sessions that are not live are left to the Hello.
func (m *Machine) renewBeforeHello(s *stream, peer sup.NodeName, r *lease.Renew) {
	for n := range m.st.Nodes() {
		if n.Live() && n.Session == r.Session && (peer == "" || peer == n.Name) {
			w := renewal{stream: s.id, node: n.Name, session: r.Session, seq: r.Seq, arrivedAt: m.now}
			m.grants.waiting = queueRenewal(m.grants.waiting, w)
			m.grants.confirmAt = min(m.grants.confirmAt, m.urgentAt(n))
			// The renewal cancels a proof of death. The node does not count as connected before its
			// Hello, so it is probed again (P2).
			if v := m.syncMember(n); v.provenDeadAt != 0 {
				v.provenDeadAt = 0
				m.probe(v)
			}
			return
		}
	}
}

// queueRenewal appends a renewal, or replaces the queued one of the same stream.
func queueRenewal(waiting []renewal, w renewal) []renewal {
	for i := range waiting {
		if waiting[i].stream == w.stream {
			waiting[i] = w
			return waiting
		}
	}
	return append(waiting, w)
}

// attachRenewals hands the queued renewals to the next round.
func (g *grants) attachRenewals() []renewal {
	w := g.waiting
	g.waiting, g.confirmAt = nil, never
	return w
}

// answerRenewals grants confirmed renewals (L1). The session must be live
// in the applied state, with no NodeDown proposed (L4).
func (m *Machine) answerRenewals(rs []renewal) {
	l := m.st.Lease()
	for _, r := range rs {
		s := m.streams[r.stream]
		if s == nil {
			continue
		}
		n := m.st.Node(r.node)
		ended := n == nil || !n.Live() || n.Session != r.session
		if ended && !m.mutant(GrantAnySession) {
			m.send(s, lease.ToAgent{Refused: &lease.Refused{Session: r.session, Gen: m.st.Gen()}})
			continue
		}
		if m.st.Gen() < m.gen.wanted {
			continue // no grant before the new generation (Restore and recovery)
		}
		if n != nil {
			v := m.syncMember(n)
			if v.down && !m.mutant(NoL4) {
				continue
			}
			v.expiry = max(v.expiry, r.timeoutStart(m.now, l.H, m.cfg.Mutant)+m.downAfter())
			v.leaseEnd = max(v.leaseEnd, r.arrivedAt+l.TTL)
			v.granted = true
			if v.awaitsFirstGrant && v.session == r.session {
				v.awaitsFirstGrant = false
				m.requeueSentOrders(v)
			}
		}
		g := m.grantFor(n, r.session, r.seq)
		v := m.members[r.node]
		mayUseFastPath := v != nil && v.isActive() && v.session == r.session
		if mayUseFastPath && m.renewals.approve(v.name, m.downAfter(), m.batchDelay(), g) {
			continue // already granted by the fast path
		}
		m.send(s, lease.ToAgent{Grant: &g})
	}
}

// grantFor returns the grant for a renewal under the current settings.
func (m *Machine) grantFor(n *fsm.Node, session sup.Session, seq uint64) lease.Grant {
	l := m.st.Lease()
	return lease.Grant{Session: session, Seq: seq, TTL: l.TTL, Fence: l.Fence(), H: l.H, Stagger: m.stagger(n)}
}
