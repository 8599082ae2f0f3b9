package leader

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// stream is one agent's connection.
type stream struct {
	openedAt           Instant
	id                 uint64
	node               sup.NodeName // empty until the Hello arrives
	hello              *lease.Hello // the Hello while it waits for a Bump to be applied, otherwise nil
	session            sup.Session  // the session that the agent last reported
	registering        bool         // a Register is queued or proposed
	returning          bool         // the state knew the node before that Register
	lostAt             int64        // the node's lostAt before that Register
	restartStepPending bool         // a RestartStep is queued or proposed
}

// member is the leader's unreplicated state for a node. It lasts for one term. When the node's
// session changes or ends, syncMember resets every field except name and stream.
type member struct {
	name sup.NodeName
	// session and live are copies from the node's record, as of the last syncMember.
	session sup.Session
	live    bool
	// stream is the node's current stream, or nil. If set, it is also in Machine.streams. Its agent
	// may still hold another session; connected reports whether it holds this one.
	stream *stream

	// instance identifies the data directory and the boot that hold the session (P5). The state has
	// none for a session that began before version 5, so it then comes from the agent's Hello.
	instance  uint64
	renewedAt Instant // when a renewal last arrived on stream

	// expiry is the time until which the session's children may be running, so the session cannot
	// time out before it (L1, L2). Within a session it only grows. The fast path may have granted
	// more, so it is final only after revokeFastPath.
	expiry Instant
	// lastContact is when the agent last named the session to this leader, or 0 if it has not. It
	// decides whether the node gets children, but never whether the session times out.
	lastContact Instant
	// leaseEnd is the latest possible end of the lease that this leader granted. It is only
	// reported; expiry is later, because it includes the time for fencing.
	leaseEnd Instant
	granted  bool // the Machine has granted the session a lease in this term
	// awaitsFirstGrant is set while the agent has no lease yet. Spawns are withheld meanwhile,
	// because the agent could not start them (A4).
	awaitsFirstGrant bool
	// down is set before NodeDown or Left is queued, and is never cleared within a session. From
	// then on the session gets no grant, not even from a confirmation that had already begun (L4).
	down bool
	// leaving is set while the node's Leave is queued or proposed. After that, the node's record
	// shows that it is leaving.
	leaving bool

	// restarting is set during a restart in place, unless the node is leaving. The node gets no
	// children, and its actors move away.
	restarting bool
	// extended is set if this leader granted the session's lease extension. An extension from an
	// earlier term does not count, because the agent gives it up on its own.
	extended bool

	// These fields describe a node that is leaving. The times are 0 until it announces a deadline.
	forceAt     Instant // when its replicas move regardless of max_parallel
	halfwayAt   Instant // when half of its time to leave has passed
	saidGoodbye bool    // its agent has sent a Goodbye, and so knows that it is leaving
	// Its replicas also stop waiting for turns at giveUpAt, which is turnWait after a moved child was last seen
	// stopping, or a sibling starting.
	giveUpAt Instant
	turnWait int64

	// stopped has the incarnations that the agent has confirmed as stopped in place, for a leave
	// or a restart. It is nil until those stops begin.
	stopped map[sup.Key]sup.Incarnation

	// These fields describe a node without a stream. stopProbe resets all of them except crash.
	probing      bool       // a Probe or Inquiry is running
	crash        *sup.Crash // the guardian's crash report, or nil
	provenDeadAt Instant    // when a refused connection becomes proof of death (P2), or 0
	reprobeAt    Instant    // when to retry the probe, or 0

	// An order for one of the node's slots is in one of unsentOrders, sentOrders and pacer.held.
	// Both queues are oldest first. repeatOrders moves an order back to unsentOrders to resend it.
	unsentOrders, sentOrders []*order

	offers            []lease.Offer // durable messages to offer at the end of the step
	listedUnsent      bool          // the member is listed in orders.unsent
	strayStops        []*order      // stops for incarnations that the agent holds without an assignment
	repeatPausedUntil Instant       // end of the pause after a full frame of repeated orders
	pacer             startPacer
}

// syncMember returns the member for a node's record, after updating it from that record and from
// the fast path. If the session has changed or ended, it discards the previous session's fast path,
// orders and probe, and starts the timeout of a new one.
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
	if v.live && v.streamNamesSession() && n.Status != fsm.MemberLeft {
		// Tell the agent at once that its session is over.
		m.send(v.stream, lease.ToAgent{Refused: &lease.Refused{Session: v.session, Gen: m.st.Gen()}})
	}
	if v.live {
		m.liveSessions--
	}
	*v = member{name: v.name, stream: v.stream, session: n.Session, live: n.Live(), instance: n.Instance, restarting: n.Restarting()}
	m.placer.rescan = true
	if !v.live {
		return v
	}
	m.liveSessions++
	v.expiry = m.now + m.downAfter()
	if m.mutant(NoL3) && !m.started {
		v.expiry = m.now
	}
	m.detector.scheduleCheck(v.expiry + 1)
	if v.streamNamesSession() {
		v.lastContact = m.now
	}
	if m.started {
		m.probe(v)
	}
	return v
}

// syncMemberByName is like syncMember. For a node that is not in the state, it returns the member
// as it is, or nil.
func (m *Machine) syncMemberByName(name sup.NodeName) *member {
	if n := m.st.Node(name); n != nil {
		return m.syncMember(n)
	}
	return m.members[name]
}

// isActive reports whether the node's session is live and this leader has not begun to end it.
func (v *member) isActive() bool { return v.live && !v.down }

// hasLiveSession reports whether s is the node's live session.
func (v *member) hasLiveSession(s sup.Session) bool { return v.live && v.session == s }

// hosts reports whether a slot is assigned to the node's current session.
func (v *member) hosts(c *fsm.Child) bool { return c.Node == v.name && c.Session == v.session }

// isGoingAway reports whether the node is being declared down, is leaving or is restarting in place.
func (v *member) isGoingAway() bool { return v.down || v.leaving || v.restarting }

// streamNamesSession reports whether the node has a stream whose agent last reported the current
// session.
func (v *member) streamNamesSession() bool { return v.stream != nil && v.stream.session == v.session }

// connected reports whether the node's agent holds its live session on a stream of this leader.
func (v *member) connected() bool {
	return v.live && v.streamNamesSession() && v.lastContact != 0
}

// isCandidate reports whether a node can be given children: it is connected, is not going away and
// has responded within a TTL (S28). The replicated state may impose further conditions.
func (m *Machine) isCandidate(v *member) bool {
	return v != nil && v.connected() && !v.isGoingAway() && m.now < v.lastContact+m.st.Lease().TTL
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

// handleHello binds a stream to its node and answers the Hello.
func (m *Machine) handleHello(s *stream, h *lease.Hello) {
	if s.node != "" && s.node != h.Node {
		m.closeStream(s)
		return
	}
	// In older cluster versions, the leader refuses different settings, as earlier releases do.
	if why := settingsMismatch(h.Settings, m.st.Settings()); why != "" && !feature.ClusterSettings.In(m.st.Version()) {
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
	w := &lease.Welcome{Term: m.cfg.Term, Leader: m.cfg.Name, Gen: m.st.Gen(), TTL: l.TTL, H: l.H,
		Differs: settingsMismatch(h.Settings, m.st.Settings())}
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
			// The agent lists its children only after a delay that grows with the cluster (L7).
			if !running {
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
	if m.awaitsPreviousDisk(r) {
		return // a replacement disk retries until the previous session ends
	}
	if v := m.syncMemberByName(r.Node); v != nil && m.displaces(v, r.Instance) && m.st.Node(r.Node).ID == r.ID {
		m.answerInUse(s, v, r)
		return
	}
	s.registering = true
	previous := m.st.Node(r.Node)
	s.returning, s.lostAt = previous != nil, lostAt(previous)
	s.session = sup.Session{} // an agent registers only when it has no session
	m.queues.agents = append(m.queues.agents, newItem(fsm.Command{Register: r}, s.id))
}

// awaitsPreviousDisk reports whether a Register comes from a server's replacement disk while the
// previous disk may still run children.
func (m *Machine) awaitsPreviousDisk(r *fsm.Register) bool {
	n := m.st.Node(r.Node)
	isReplacement := n != nil && n.ID != r.ID && m.st.Succeeds(r.Node, r.ID)
	return isReplacement && (n.Live() || m.st.NeedsRelease(n.Name))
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
		if v := m.members[r.Node]; v.hasLiveSession(res.Session) {
			m.attachStream(v, s)
			s.session = res.Session
			v.instance, v.awaitsFirstGrant = r.Instance, true
			v.expiry = max(v.expiry, m.now+m.downAfter())
			m.recordContact(v)
			m.orderAllSlots(v)
			if s.returning || m.returns.isActive(m.now) { // a new node does not begin a wait, nor end one
				m.noteReturn(n, s.lostAt)
			}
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
