package leader

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/feature"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// stream is one agent's connection.
type stream struct {
	openedAt           Instant
	id                 uint64
	node               sup.NodeName // empty until the Hello arrives
	hello              *lease.Hello // not yet answered: a Bump must be applied first
	session            sup.Session  // the session that the agent last reported
	registering        bool         // a Register is queued or proposed
	restartStepPending bool         // a RestartStep is queued or proposed
}

// member is the leader's unreplicated state for a node. It lasts for one term.
type member struct {
	name    sup.NodeName
	session sup.Session // the session in the state, to which the fields below refer
	live    bool
	stream  *stream // the node's current stream, or nil

	// The state lacks the instance of a session that began before version 5, so the holder reports it.
	instance  uint64
	renewedAt Instant // when a renewal last arrived on stream

	expiry           Instant // the session cannot time out before this (L1)
	lastContact      Instant // when its agent last named the session on a stream of this term; 0 = never
	leaseEnd         Instant // latest possible end of the agent's lease
	granted          bool    // it got a grant in this term
	awaitsFirstGrant bool    // it has had no grant yet, so spawns are withheld (A4)
	down             bool    // NodeDown or Left is queued or proposed, so it gets no more grants (L4)
	leaving          bool    // its Leave is proposed

	restarting bool // in place: it gets no children, and its actors depart
	extended   bool // its lease was extended in this term; an agent retracts an older extension

	forceAt     Instant                     // when its replicas move regardless of max_parallel, or 0
	halfwayAt   Instant                     // half of its time to leave has passed; 0 = unknown
	saidGoodbye bool                        // its agent knows that it is leaving
	stopped     map[sup.Key]sup.Incarnation // confirmed in-place stops; nil until they begin

	probing      bool
	crash        *sup.Crash // the guardian's crash report, or nil
	provenDeadAt Instant    // when a refused connection becomes proof of death (P2), or 0
	reprobeAt    Instant    // when to retry the probe, or 0

	unsentOrders, sentOrders []*order      // unsent and sent orders, oldest first
	offers                   []lease.Offer // unsent
	listedUnsent             bool          // it is listed in orders.unsent
	strayStops               []*order      // incarnations that it holds without an assignment
	repeatPausedUntil        Instant       // end of the pause after a full frame of repeated orders
	pacer                    startPacer
}

// syncMember updates a node's cached state from its record.
func (m *Machine) syncMember(n *fsm.Node) *member {
	v := m.members[n.Name]
	if v == nil {
		v = &member{name: n.Name}
		m.members[n.Name] = v
	}
	if v.session == n.Session && v.live == n.Live() {
		m.syncFastGrants(v)
		v.noteRestart(n)
		return v
	}
	m.revokeFastPath(v)
	m.dropOrders(v)
	if v.probing {
		m.emit(ProbeStop{Node: v.name, Session: v.session})
	}
	if v.live && v.stream != nil && v.stream.session == v.session && n.Status != fsm.MemberLeft {
		// Its agent learns at once that its session is over.
		m.send(v.stream, lease.ToAgent{Refused: &lease.Refused{Session: v.session, Gen: m.st.Gen()}})
	}
	*v = member{name: v.name, stream: v.stream, session: n.Session, live: n.Live(), instance: n.Instance, restarting: n.Restarting()}
	m.placer.rescan = true
	if !v.live {
		return v
	}
	v.expiry = m.now + m.downAfter()
	if m.mutant(NoL3) && !m.started {
		v.expiry = m.now
	}
	m.detector.scheduleCheck(v.expiry + 1)
	if v.stream != nil && v.stream.session == v.session {
		v.lastContact = m.now
	}
	if m.started {
		m.probe(v)
	}
	return v
}

// syncMemberByName returns a node's refreshed cache entry, or nil if the node is unknown.
func (m *Machine) syncMemberByName(name sup.NodeName) *member {
	if n := m.st.Node(name); n != nil {
		return m.syncMember(n)
	}
	return m.members[name]
}

// connected reports whether the node's agent holds its live session on a stream of this leader.
func (v *member) connected() bool {
	return v.live && v.stream != nil && v.stream.session == v.session && v.lastContact != 0
}

// isCandidate reports whether the node is connected, has responded within a TTL and is not being
// declared down (S28). The replicated state may impose further conditions.
func (m *Machine) isCandidate(v *member) bool {
	return v != nil && v.connected() && !v.down && !v.leaving && !v.restarting && m.now < v.lastContact+m.st.Lease().TTL
}

// recordContact records contact from v's live session, which also cancels a proof of its death (P2).
func (m *Machine) recordContact(v *member) {
	m.stopProbe(v)
	m.noteHeartbeat(v.name)
	m.cold.survivor = m.cold.survivor || v.session.Seq <= m.cold.newestSession
	wasCandidate := m.isCandidate(v)
	v.lastContact = m.now
	if !wasCandidate && m.isCandidate(v) {
		m.placer.rescan = true
	}
}

// handleFrame handles a frame from an agent.
func (m *Machine) handleFrame(ev Received) {
	id, f := ev.Stream, ev.Frame
	s := m.streams[id]
	if s == nil {
		return
	}
	if s.node == "" && f.Hello == nil && f.Renew != nil {
		m.renewBeforeHello(s, ev.Peer, f.Renew)
		return
	}
	if f.Hello != nil {
		m.handleHello(s, f.Hello)
	}
	if s.node == "" || s.hello != nil || m.streams[id] == nil {
		return // ignore frames until the Hello is answered; agents resend them
	}
	if f.Register != nil {
		m.handleRegister(s, f.Register)
	}
	if f.Renew != nil {
		m.handleRenew(s, f.Renew)
	}
	if len(f.Reports) > 0 {
		m.queueReports(s, f.Reports)
	}
	if len(f.Stopped) > 0 {
		m.stoppedInPlace(s, f.Stopped)
	}
	if f.RestartStep != nil {
		m.handleRestartStep(s, f.RestartStep)
	}
	if f.Goodbye != nil {
		m.handleGoodbye(s, f.Goodbye)
	}
}

func (m *Machine) handleHello(s *stream, h *lease.Hello) {
	if s.node != "" && s.node != h.Node {
		m.closeStream(s)
		return
	}
	if why := settingsMismatch(h.Settings, m.st.Settings()); why != "" && !feature.ClusterSettings.In(m.st.Version()) { // as leaders of the previous release do
		why += ": change the config file to match the cluster"
		m.send(s, lease.ToAgent{Welcome: &lease.Welcome{Term: m.cfg.Term, Leader: m.cfg.Name, Gen: m.st.Gen(), Refused: why}})
		m.closeStream(s)
		return
	}
	s.node, s.hello = h.Node, h
	m.bumpIfForeign(h)
	m.welcome(s)
}

// settingsMismatch describes how a node's configured settings differ from the cluster's, or returns "".
func settingsMismatch(file, cluster fsm.Settings) string {
	var all []string
	for _, s := range []struct {
		name          string
		file, cluster any
	}{
		{"heartbeat_interval", time.Duration(file.HeartbeatInterval), time.Duration(cluster.HeartbeatInterval)},
		{"lease_ttl", time.Duration(file.LeaseTTL), time.Duration(cluster.LeaseTTL)},
		{"fast_failover", file.FastFailover, cluster.FastFailover},
		{"event_history", sup.Size(file.EventHistory), sup.Size(cluster.EventHistory)},
	} {
		if s.file != s.cluster {
			all = append(all, fmt.Sprintf("cluster.%s is %s in this node's file and %s in the cluster", s.name, s.file, s.cluster))
		}
	}
	return strings.Join(all, "; ")
}

// welcome answers a Hello, unless a Bump must be applied first.
func (m *Machine) welcome(s *stream) {
	h := s.hello
	if m.st.Gen() < m.gen.wanted {
		return
	}
	s.hello = nil
	m.gen.welcomed[s.node] = true
	l := m.st.Lease()
	w := &lease.Welcome{Term: m.cfg.Term, Leader: m.cfg.Name, Gen: m.st.Gen(), TTL: l.TTL, H: l.H, Differs: settingsMismatch(h.Settings, m.st.Settings())}
	v := m.members[s.node]
	if n := m.st.Node(s.node); n != nil {
		w.Current, w.Live = n.Session, n.Live()
		v = m.syncMember(n)
	}
	if v == nil {
		v = &member{name: s.node}
		m.members[s.node] = v
	}
	if h.Session != v.session && m.displaces(v, h.Instance) && !m.mutant(CopyTakesStream) {
		m.send(s, lease.ToAgent{Welcome: w}) // the holder of the session keeps its stream
		return
	}
	m.attachStream(v, s)
	s.session = h.Session
	digest, running := m.st.RunningDigest(v.name)
	w.Matched = h.Digest != 0 && running && digest == h.Digest
	m.send(s, lease.ToAgent{Welcome: w})
	if v.live && s.session == v.session {
		v.instance = cmp.Or(v.instance, h.Instance)
		m.recordContact(v)
		if h.Digest == 0 {
			m.reconcileAgent(v, h.Holding)
		} else {
			m.dropOrders(v)
			if !running { // the list follows only after 4·S to 20·S (L7)
				m.orderPendingSlots(v)
			}
		}
		m.repeatOffers(v)
		m.placer.rescan = true // children that are pinned to the node can be placed now
	}
}

// attachStream makes s the member's stream, and closes its previous one.
func (m *Machine) attachStream(v *member, s *stream) {
	if old := v.stream; old != nil && old != s {
		m.closeStream(old)
	}
	v.stream = s
}

// closeStream ends a stream from this side.
func (m *Machine) closeStream(s *stream) {
	delete(m.streams, s.id)
	m.emit(CloseStream{Stream: s.id})
	if v := m.members[s.node]; v != nil && v.stream == s {
		m.revokeFastPath(v)
		v.stream = nil
	}
}

// streamDown handles a broken stream, which is not proof of death but triggers a probe (P2).
func (m *Machine) streamDown(id uint64) {
	s := m.streams[id]
	if s == nil {
		return
	}
	delete(m.streams, id)
	v := m.members[s.node]
	if v == nil || v.stream != s {
		return
	}
	m.revokeFastPath(v)
	v.stream = nil
	m.dropOrders(v)
	if m.mutant(NoWait) && v.live && !v.down {
		m.queueNodeDown(v, "stream disconnected")
		return
	}
	m.probe(v)
}

// handleRegister proposes a new session for a node (A4). Apply checks the preconditions.
func (m *Machine) handleRegister(s *stream, r *fsm.Register) {
	if s.registering || r.Node != s.node {
		return
	}
	if n := m.st.Node(r.Node); n != nil && n.ID != r.ID && m.st.Succeeds(r.Node, r.ID) && (n.Live() || m.st.NeedsRelease(n.Name)) {
		return // a replacement disk retries until the previous session ends
	}
	if v := m.syncMemberByName(r.Node); v != nil && m.displaces(v, r.Instance) && m.st.Node(r.Node).ID == r.ID {
		m.answerInUse(s, v, r)
		return
	}
	s.registering = true
	s.session = sup.Session{} // an agent registers only when it has no session
	m.queues.agents = append(m.queues.agents, newItem(fsm.Command{Register: r}, s.id))
}

// registerApplied sends the committed result of a Register to the agent.
func (m *Machine) registerApplied(it *item, res fsm.Result) {
	r := it.cmd.Register
	n := m.st.Node(r.Node)
	if n != nil {
		m.syncMember(n)
	}
	s := m.streams[it.stream]
	if s == nil {
		return
	}
	s.registering = false
	a := &lease.Registered{Nonce: r.Nonce}
	if n != nil {
		a.Current = n.Session
	}
	switch res.Status {
	case fsm.OK:
		a.Session, a.Current = res.Session, res.Session
		if v := m.members[r.Node]; v.live && v.session == res.Session {
			m.attachStream(v, s)
			s.session = res.Session
			v.instance, v.awaitsFirstGrant = r.Instance, true
			v.expiry = max(v.expiry, m.now+m.downAfter())
			m.recordContact(v)
			m.orderAllSlots(v)
		}
	case fsm.Stale:
		a.Current, a.CannotResume = res.Session, res.CannotResume
	case fsm.Refused:
		a.Refused = "the cluster rejected the registration"
		if res.Problem != nil {
			a.Refused = res.Problem.Error()
		}
	}
	m.send(s, lease.ToAgent{Registered: a})
}

func (m *Machine) send(s *stream, f lease.ToAgent) { m.emit(Send{Stream: s.id, Frame: f}) }
