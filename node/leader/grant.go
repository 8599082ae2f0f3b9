package leader

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// renewal is a lease request that waits for a later confirmation (L1).
type renewal struct {
	stream  uint64
	node    sup.NodeName
	session sup.Session
	seq     uint64
	at      Instant
}

// grants batches renewals. A stream's newest renewal replaces its previous one.
type grants struct {
	waiting []renewal
	tickAt  Instant // when to begin their confirmation
}

func newGrants() grants { return grants{tickAt: never} }

// due returns when the confirmation of the queued renewals must begin.
func (g *grants) due(inFlight int) Instant {
	if len(g.waiting) == 0 || inFlight >= MaxInFlight {
		return never // wait for a confirmation in flight to finish
	}
	return g.tickAt
}

// renew queues a renewal for at most H. It is confirmed immediately if it is the session's first in
// this term, if less than half the lease remains, or if it will be refused.
func (m *Machine) renew(s *stream, r *lease.Renew) {
	v, urgent := m.current(s.node), true
	back := v != nil && v.live && v.stream == s && v.session == r.Session && s.session != r.Session
	s.session = r.Session
	if back { // a stale frame named another session, so orders were missed
		m.hear(v)
		m.adopt(v)
		m.placer.rescan = true
	}
	if v != nil && v.live && v.session == r.Session {
		if v.stream == s {
			v.renewed = m.now
			m.hear(v)
		}
		if r.Left == 0 && !v.granted {
			v.leaseless = true
		}
		urgent = !v.granted || r.Left < m.st.Lease().TTL/2
	}
	w := renewal{stream: s.id, node: s.node, session: r.Session, seq: r.Seq, at: m.now}
	if m.mutant(GrantBeforeCommit) {
		m.answerRenewals([]renewal{w})
		return
	}
	m.grants.waiting = queueRenewal(m.grants.waiting, w)
	n := m.st.Node(s.node)
	at := m.now + batchDelay(m.st.Lease().H, m.stagger(n))
	if urgent {
		at = m.urgentAt(n)
	}
	m.grants.tickAt = min(m.grants.tickAt, at)
}

// urgentAt returns when to confirm an urgent renewal. A large cluster batches even those briefly:
// overload makes all renewals urgent, and a round for each would add to it.
func (m *Machine) urgentAt(n *fsm.Node) Instant { return m.now + m.stagger(n)/20 }

// renewFirst queues a renewal sent ahead of its stream's Hello, which may be large. Renewals for
// sessions that are not live are left to the Hello.
func (m *Machine) renewFirst(s *stream, peer sup.NodeName, r *lease.Renew) {
	for n := range m.st.Nodes() {
		if n.Live() && n.Session == r.Session && (peer == "" || peer == n.Name) {
			m.grants.waiting = queueRenewal(m.grants.waiting, renewal{stream: s.id, node: n.Name, session: r.Session, seq: r.Seq, at: m.now})
			m.grants.tickAt = min(m.grants.tickAt, m.urgentAt(n))
			if v := m.know(n); v.proof != 0 { // the node is not connected before its Hello, so it is probed again (P2)
				v.proof = 0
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

// attachRenewals hands the queued renewals to the next round or entry.
func (g *grants) attachRenewals() []renewal {
	w := g.waiting
	g.waiting, g.tickAt = nil, never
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
		if (n == nil || !n.Live() || n.Session != r.session) && !m.mutant(GrantAnySession) {
			m.send(s, lease.ToAgent{Refused: &lease.Refused{Session: r.session, Gen: m.st.Gen()}})
			continue
		}
		if m.st.Gen() < m.gen.wanted {
			continue // no grant before the new generation (Restore and recovery)
		}
		if n != nil {
			v := m.know(n)
			if v.down && !m.mutant(NoL4) {
				continue
			}
			v.expiry = max(v.expiry, m.now+m.wait())
			v.lease = max(v.lease, r.at+l.TTL)
			v.granted = true
			if v.leaseless && v.session == r.session {
				v.leaseless = false
				m.resend(v)
			}
		}
		g := m.grantFor(n, r.session, r.seq)
		if v := m.members[r.node]; v != nil && v.live && !v.down && v.session == r.session && m.renewals.approve(v.name, m.wait(), g) {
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
