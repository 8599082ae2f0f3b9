package agent

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/timeleft"
	sup "github.com/supnode/supnode/supervisor"
)

// stream is the machine's state for the current stream to a leader. It is reset whenever a stream
// opens or closes, so nothing in it describes an earlier leader.
type stream struct {
	// id is the driver's number for the stream, or zero if no stream is open.
	id uint64
	// welcomedAt is when the leader's Welcome arrived, or zero before that. The Welcome sets the
	// next four fields.
	welcomedAt Instant
	leader     sup.NodeName
	gen        uint64 // the leader's generation
	// nodeSession is the session that the leader's state has for this node. A Register must name
	// it as the session to replace, so that a delayed Register cannot end a later one (A4).
	nodeSession sup.Session
	// deposed means that the leader has an older term, or knows an older session of this node,
	// than the agent has seen. Its orders are ignored and the stream is closed.
	deposed bool
	// sentDigest means that the latest Hello carried a digest instead of the list of children.
	sentDigest bool
	// listAt is when to send that list because the digest did not match, or zero if it is not needed.
	listAt  Instant
	granted bool // a grant has arrived since the stream opened
	// unansweredSince is when the first request after the leader's last frame was sent, or zero if
	// there is none. checkStream closes a stream that stays silent for too long after it.
	unansweredSince Instant
}

// leaderTerm identifies the newest leader that has welcomed this node. Raft terms are comparable
// only within a generation.
type leaderTerm struct{ gen, term uint64 }

// registerAttempt is the newest Register, while it is unanswered. Answers to earlier ones are
// ignored, because a later Register may already have replaced the sessions that they name (A4).
type registerAttempt struct {
	nonce   uint64 // identifies the answer; zero if none is expected
	stream  uint64 // the stream on which it was sent; a new stream causes a new attempt at once
	retryAt Instant
	resumes bool // it asks to carry the keep commands over into the new session (K3)
}

// hasLeader reports whether the stream leads to a leader that has sent its Welcome and is not known
// to be outdated.
func (m *Machine) hasLeader() bool {
	return m.stream.welcomedAt != 0 && !m.stream.deposed && m.stream.gen >= m.gen
}

// streamUp begins to use a new stream: it renews the lease and introduces the node.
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
	h := lease.Hello{
		Node: m.cfg.Node, ID: m.cfg.ID, Instance: m.cfg.Instance,
		Gen: m.gen, Session: m.session, Settings: m.cfg.Settings,
	}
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

// sendRequest sends a frame that the leader must answer, and starts the timeout for its silence.
func (m *Machine) sendRequest(f lease.FromAgent) {
	if m.stream.unansweredSince == 0 {
		m.stream.unansweredSince = m.now
	}
	m.send(f)
}

// handleFrame handles a frame from a leader. Parts that name a session, nonce or incarnation are
// valid on any stream; the others count only on the current one.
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

// handleWelcome handles the leader's answer to a Hello. The session lapses unless the leader's state
// has the same session, and has it as live (A4).
func (m *Machine) handleWelcome(w lease.Welcome) {
	if w.Refused != "" {
		m.reject(Rejected{Why: w.Refused})
		return
	}
	if w.Gen == m.foreignGen && w.Gen != 0 {
		// This cluster uses the same generation as the one that the node came from. The leader would
		// have raised it during the hold after the restore, but the node missed that. Sessions must
		// increase within a process, and a Bump now would stop the whole cluster (Q6).
		m.reject(Rejected{Why: "the cluster was restored again while this node was disconnected; restart supnode to join it"})
		return
	}
	m.observeGeneration(w.Gen)
	m.settingsDiff = w.Differs
	s := &m.stream
	s.welcomedAt, s.leader, s.gen, s.nodeSession = max(m.now, 1), w.Leader, w.Gen, w.Current
	s.deposed = m.isFromDeposedLeader(w)
	if !s.deposed && w.Gen >= m.leaderTerm.gen {
		m.leaderTerm = leaderTerm{gen: w.Gen, term: w.Term}
	}
	if w.TTL > 0 && w.H > 0 && m.deadline == 0 {
		m.adoptLeaseSettings(w.TTL, w.H)
	}
	if m.hasLeader() && (w.Current != m.session || !w.Live) {
		m.lapse("the cluster has another session for this node")
	}
	digestMismatch := s.sentDigest && !w.Matched
	if digestMismatch && !m.session.IsZero() && m.hasLeader() {
		s.listAt = m.now + minListDelay*m.stagger + int64(m.nextRandom()%uint64(listPeriod*m.stagger+1))
	}
}

// isFromDeposedLeader reports whether a Welcome shows an older term, or an older session of this
// node, than the agent has already seen in the same generation.
func (m *Machine) isFromDeposedLeader(w lease.Welcome) bool {
	olderTerm := w.Gen == m.leaderTerm.gen && w.Term < m.leaderTerm.term
	olderSession := w.Gen == m.lastSession.Gen && w.Current.Less(m.lastSession)
	// The current leader also knows no session if an operator removed the node while it was away.
	// The agent's session has then lapsed, or it never had a grant and so no deadline to lapse at.
	removed := w.Current.IsZero() && (m.session.IsZero() || m.deadline == 0)
	return olderTerm || olderSession && !removed
}

// handleRefusal handles a refused renewal. The session lapses if the refusal names it or a newer
// generation (A4).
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
	if !m.hasLeader() || m.leave.active || m.awaitsPreviousChildren() {
		return
	}
	a := &m.registration
	if a.stream != m.stream.id || m.now >= a.retryAt {
		*a = registerAttempt{
			nonce: m.nextRandom(), stream: m.stream.id, retryAt: m.now + m.stallThreshold(), resumes: m.mustResume(),
		}
		c := &m.cfg
		r := &fsm.Register{
			Node: c.Node, ID: c.ID, Replaces: m.stream.nodeSession, Nonce: a.nonce, Addr: c.Addr, Admin: c.Admin,
			Voter: c.Voter, Tags: c.Tags, Behaviors: c.Behaviors, Level: c.Level, Resumes: a.resumes,
			Reconnects: !m.lastSession.IsZero(), Instance: c.Instance, Loopback: c.Loopback,
		}
		if m.lastSession.IsZero() || m.endedByCrash {
			r.Crash = c.Crash
		}
		m.sendRequest(lease.FromAgent{Register: r})
	}
	m.wakeBy(a.retryAt)
}

// awaitsPreviousChildren reports whether children of the previous session, other than keep commands,
// have yet to exit. A Register would free their slots and let them start a second time (A4).
func (m *Machine) awaitsPreviousChildren() bool {
	return len(m.children) > m.keepCommands && !m.mutant(RegisterBeforeStopped) && !m.mutant(RegisterWithSession)
}

// handleRegistered handles the answer to a Register, which normally begins a session. Nothing runs
// before that session's first grant (A4).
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
	if r.InUse { // another instance of the node holds a session, which may be about to expire (P5)
		m.registration = registerAttempt{stream: m.stream.id, retryAt: m.now + m.renewPeriod()/2}
	}
	if r.Session.IsZero() { // no session began; the next attempt names the current one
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
	m.pendingRenewals, m.discardReason, m.endedByCrash = nil, "", false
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

// stallThreshold returns the time within which a working leader answers, which is a third of the
// lease. A leader whose disk is slower hands its leadership over (L6).
func (m *Machine) stallThreshold() int64 { return max(fsm.Lease{TTL: m.ttl}.Stall(), 1e6) }

// checkStream closes a useless stream, so that the driver looks for the leader again. It does so at
// once if the leader is deposed, and after one renewal interval if its generation is outdated. A
// silent leader gets a renewal interval to confirm a renewal (L1) and the stall threshold on top
// (L6).
func (m *Machine) checkStream() {
	s := &m.stream
	if s.id == 0 {
		return
	}
	at := never
	if s.unansweredSince != 0 {
		at = s.unansweredSince + m.renewPeriod() + m.stallThreshold()
		// Reconnecting would only add to the load of a large cluster's busy leader.
		at += timeleft.BoundWait(4*m.stagger, m.deadline-at)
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
