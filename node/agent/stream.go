package agent

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// stream is the one sync stream to a leader that is in use.
type stream struct {
	id              uint64  // 0 = none
	welcomedAt      Instant // when the Welcome arrived, or 0
	leader          sup.NodeName
	gen             uint64      // the leader's generation
	nodeSession     sup.Session // the leader's view of the session, which Register must name
	sentDigest      bool        // the last Hello carried a digest
	listAt          Instant     // when to send the list, because the digest did not match; 0 = never
	granted         bool        // a grant has arrived since it opened
	deposed         bool        // a deposed leader: its term or our session there is outdated
	unansweredSince Instant     // when the oldest unanswered request was sent; 0 = none
}

// leaderTerm is the newest term of the newest generation that has welcomed us.
type leaderTerm struct{ gen, term uint64 }

// registerAttempt is the newest Register that is not answered.
type registerAttempt struct {
	nonce   uint64 // 0 = none
	stream  uint64
	retryAt Instant
	resumes bool
}

// hasLeader reports whether the stream leads to a leader that is not known to be outdated.
func (m *Machine) hasLeader() bool {
	return m.stream.welcomedAt != 0 && !m.stream.deposed && m.stream.gen >= m.gen
}

func (m *Machine) streamUp(id uint64) {
	if id <= m.stream.id {
		return
	}
	m.stream, m.renewAt = stream{id: id}, m.now
	if m.hasLease() { // renew first, because the Hello of a node with many children is slow (F2)
		m.send(m.newRenewal())
		if m.stagger > 0 {
			// Agents that reconnect together must not keep renewing together, or they would all
			// notice the next silent leader at once.
			m.renewAt += int64(m.nextRandom() % uint64(m.renewPeriod()))
		}
	}
	m.sendHello(m.stagger > 0)
}

// sendHello reports what runs here. A digest spares a new leader from reading the children of a
// large cluster all at once, while every lease is about to expire.
func (m *Machine) sendHello(digest bool) {
	h := lease.Hello{Node: m.cfg.Node, ID: m.cfg.ID, Instance: m.cfg.Instance, Gen: m.gen, Session: m.session, Settings: m.cfg.Settings}
	if !m.session.IsZero() {
		if digest {
			h.Digest = m.digest
		}
		if h.Digest == 0 {
			h.Holding = m.Holding()
		}
	}
	m.stream.sentDigest = h.Digest != 0
	m.sendRequest(lease.FromAgent{Hello: &h})
}

// After a digest mismatch, the list waits for minListDelay and a random part of listPeriod, both in
// units of the stagger. During a bulk operation every agent has a mismatch, and their lists would
// delay the new leader's first grants. Orders and reports do not wait for the list.
const minListDelay, listPeriod = 4, 16

// sendChildList sends the second Hello when it is due.
func (m *Machine) sendChildList() {
	switch s := &m.stream; {
	case s.listAt == 0 || !m.hasLeader():
	case m.now < s.listAt:
		m.wakeBy(s.listAt)
	default:
		s.listAt = 0
		m.sendHello(false)
	}
}

func (m *Machine) streamDown(id uint64) {
	if id == m.stream.id {
		m.stream = stream{}
	}
}

// send sends a frame on the stream, if there is one.
func (m *Machine) send(f lease.FromAgent) {
	if m.stream.id != 0 {
		m.emit(Send{Stream: m.stream.id, Frame: f})
	}
}

// sendRequest sends a frame that a leader answers.
func (m *Machine) sendRequest(f lease.FromAgent) {
	if m.stream.unansweredSince == 0 {
		m.stream.unansweredSince = m.now
	}
	m.send(f)
}

// handleFrame handles a frame. Parts that name a session, nonce or incarnation are valid on any
// stream; the others count only on the current one.
func (m *Machine) handleFrame(id uint64, f lease.ToAgent) {
	current := id != 0 && id == m.stream.id
	if current {
		m.stream.unansweredSince = 0
		if f.Welcome != nil {
			m.handleWelcome(*f.Welcome)
		}
		if m.stream.welcomedAt == 0 {
			m.stream.unansweredSince = m.now // the leader responds, but has yet to answer the Hello
		}
	}
	if f.Registered != nil {
		m.handleRegistered(*f.Registered)
	}
	if current && f.Refused != nil {
		m.handleRefusal(*f.Refused)
	}
	if m.finished {
		return
	}
	if f.Grant != nil {
		m.handleGrant(*f.Grant)
	}
	if f.RestartStep != nil {
		m.handleStepReply(*f.RestartStep)
	}
	if current && f.Retract {
		m.endServerExtension()
	}
	if f.Extend != nil {
		m.extendForServerRestart(*f.Extend)
	}
	if !current || m.hasLeader() { // a deposed leader would stop children it does not know
		if f.Shutdown != nil && *f.Shutdown == m.session {
			m.beginLeave(never)
		}
		for _, st := range f.Stops {
			m.handleStop(st)
		}
		for _, sp := range f.Spawns {
			m.handleSpawn(sp)
		}
	}
	for _, o := range f.Offers {
		m.emit(Offer(o))
	}
	for _, a := range f.Acks {
		m.reports.ack(a)
	}
	if current && f.Farewell != nil {
		m.handleFarewell(*f.Farewell)
	}
}

// handleWelcome handles the leader's view of this node. A different live session is a lapse (A4).
func (m *Machine) handleWelcome(w lease.Welcome) {
	if w.Refused != "" {
		m.reject(Rejected{Why: w.Refused})
		return
	}
	if w.Gen == m.foreignGen && w.Gen != 0 {
		// The node missed the hold, in which the leader would have raised the generation. Sessions
		// must increase within a process, and a Bump now would stop the whole cluster (Q6).
		m.reject(Rejected{Why: "the cluster was restored again while this node was disconnected; restart supnode to join it"})
		return
	}
	m.observeGeneration(w.Gen)
	m.settingsDiff = w.Differs
	s := &m.stream
	s.welcomedAt, s.leader, s.gen, s.nodeSession = max(m.now, 1), w.Leader, w.Gen, w.Current
	// An operator may remove a node while it is away, which also ends a session that was never granted: that has no deadline.
	removed := w.Current.IsZero() && (m.session.IsZero() || m.deadline == 0)
	s.deposed = w.Gen == m.leaderTerm.gen && w.Term < m.leaderTerm.term || w.Gen == m.lastSession.Gen && w.Current.Less(m.lastSession) && !removed
	if !s.deposed && w.Gen >= m.leaderTerm.gen {
		m.leaderTerm = leaderTerm{gen: w.Gen, term: w.Term}
	}
	if w.TTL > 0 && w.H > 0 && m.deadline == 0 {
		m.adoptLeaseSettings(w.TTL, w.H)
	}
	if m.hasLeader() && (w.Current != m.session || !w.Live) {
		m.lapse("the cluster has another session for this node")
	}
	if s.sentDigest && !w.Matched && !m.session.IsZero() && m.hasLeader() {
		s.listAt = m.now + minListDelay*m.stagger + int64(m.nextRandom()%uint64(listPeriod*m.stagger+1))
	}
}

// handleRefusal ends the lease if the refusal names this session or a newer generation (A4).
func (m *Machine) handleRefusal(r lease.Refused) {
	m.stream.gen = max(m.stream.gen, r.Gen)
	m.observeGeneration(r.Gen)
	if r.Session == m.session && r.Gen >= m.session.Gen && m.hasLeader() {
		m.lapse("a renewal was refused")
	}
}

// register requests a session once the previous one's children are gone (A4). It retries on a
// timeout, and only the latest attempt counts.
func (m *Machine) register() {
	if !m.session.IsZero() && !m.mutant(RegisterWithSession) {
		return
	}
	if !m.hasLeader() || m.leave.active || (len(m.children) > m.keepCommands && !m.mutant(RegisterBeforeStopped) && !m.mutant(RegisterWithSession)) {
		return
	}
	a := &m.registration
	if a.stream != m.stream.id || m.now >= a.retryAt {
		*a = registerAttempt{nonce: m.nextRandom(), stream: m.stream.id, retryAt: m.now + m.stallThreshold(), resumes: m.mustResume()}
		c := &m.cfg
		r := &fsm.Register{
			Node: c.Node, ID: c.ID, Replaces: m.stream.nodeSession, Nonce: a.nonce, Addr: c.Addr, Admin: c.Admin,
			Voter: c.Voter, Tags: c.Tags, Behaviors: c.Behaviors, Level: c.Level, Resumes: a.resumes,
			Reconnects: !m.lastSession.IsZero(), Instance: c.Instance,
		}
		if m.lastSession.IsZero() {
			r.Crash = c.Crash
		}
		m.sendRequest(lease.FromAgent{Register: r})
	}
	m.wakeBy(a.retryAt)
}

// handleRegistered begins a session; before its first grant nothing runs (A4).
func (m *Machine) handleRegistered(r lease.Registered) {
	if (m.registration.nonce == 0 || r.Nonce != m.registration.nonce) && !m.mutant(RegisterAnyNonce) {
		return
	}
	if !m.session.IsZero() && !m.mutant(RegisterWithSession) || m.leave.active {
		return
	}
	resumed := m.registration.resumes
	m.registration, m.awaitsOtherInstance = registerAttempt{}, r.InUse
	if r.CannotResume {
		m.endSession("the node was released or removed while it was disconnected")
	}
	if r.Refused != "" {
		m.reject(Rejected{Why: r.Refused, Copy: r.InUse})
		return
	}
	if r.InUse {
		m.registration = registerAttempt{stream: m.stream.id, retryAt: m.now + m.renewPeriod()/2}
	}
	if r.Session.IsZero() { // stale: retry with the current session
		m.observeGeneration(r.Current.Gen)
		m.stream.gen = max(m.stream.gen, r.Current.Gen)
		m.stream.nodeSession = r.Current
		return
	}
	if r.Session.Gen < m.gen {
		return // a newer generation has already ended this session
	}
	m.observeGeneration(r.Session.Gen)
	m.stream.gen = max(m.stream.gen, r.Session.Gen)
	m.stream.nodeSession = r.Session
	m.session, m.lastSession, m.deadline = r.Session, r.Session, 0
	m.pendingRenewals, m.discardReason = nil, ""
	if !resumed || m.mutant(LapseClearsMarks) {
		m.marks = newMarks()
	}
	if !resumed || m.mutant(LapseClearsReports) {
		m.reports = newReports()
	}
	m.renewAt = m.now
}

// reject stops the agent because the cluster refuses this node.
func (m *Machine) reject(r Rejected) {
	m.lapse("the cluster refused this node")
	m.finish(r)
}

// stallThreshold returns T_stall, the time within which a working leader answers (L6).
func (m *Machine) stallThreshold() int64 { return max(fsm.Lease{TTL: m.ttl}.Stall(), 1e6) }

// checkStream closes a useless stream: immediately if its leader is deposed, after H if its generation
// is outdated, and after H + T_stall without a response (L1, L6).
func (m *Machine) checkStream() {
	s := &m.stream
	if s.id == 0 {
		return
	}
	at := never
	if s.unansweredSince != 0 {
		// Reconnecting would only add to the load of a large cluster's busy leader.
		at = s.unansweredSince + m.renewPeriod() + m.stallThreshold() + 4*m.stagger
	}
	switch {
	case s.deposed:
		at = m.now
	case s.welcomedAt != 0 && !m.hasLeader():
		at = min(at, s.welcomedAt+m.renewPeriod())
	}
	if m.now >= at {
		*s = stream{id: s.id}
		m.emit(Hangup{Stream: s.id})
		return
	}
	m.wakeBy(at)
}

// nextRandom returns the next nonzero pseudorandom number (splitmix64).
func (m *Machine) nextRandom() uint64 {
	for {
		m.randomState += 0x9e3779b97f4a7c15
		z := m.randomState
		z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
		z = (z ^ z>>27) * 0x94d049bb133111eb
		if z ^= z >> 31; z != 0 {
			return z
		}
	}
}
