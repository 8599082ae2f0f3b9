package leader

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/textutil"
	sup "github.com/supnode/supnode/supervisor"
)

// execProofDelay is how long a refused connection must stand before it proves the death of a node
// that can run commands, in ns. Contact from the session in that time cancels the proof (P2).
const execProofDelay = 100e6

// failureDetector holds the timers of failure detection. The state of each node is in its member.
type failureDetector struct {
	checkAt Instant // when declareDead must next check the sessions, or never
	probeAt Instant // when retryProbes must next run, or never
}

func newFailureDetector() failureDetector { return failureDetector{checkAt: never, probeAt: never} }

// scheduleCheck schedules a session check no later than at.
func (d *failureDetector) scheduleCheck(at Instant) { d.checkAt = min(d.checkAt, at) }

// probeAllNodes probes every live node, because a new leader has heard from none yet (P2). The agents
// of a large cluster first get time to connect, which makes most probes unnecessary.
func (m *Machine) probeAllNodes() {
	for n := range m.st.Nodes() {
		if v, stagger := m.syncMember(n), m.stagger(n); stagger == 0 {
			m.probe(v)
		} else {
			v.reprobeAt = m.now + 4*stagger
			m.detector.probeAt = min(m.detector.probeAt, v.reprobeAt)
		}
	}
}

// needsProbe reports whether another node has an active session but neither a stream nor a probe.
func (m *Machine) needsProbe(v *member) bool {
	return v.name != m.cfg.Name && v.isActive() && v.stream == nil && !v.probing
}

// probe checks whether a silent node's port is still open, and why its process exited.
func (m *Machine) probe(v *member) {
	if !m.needsProbe(v) {
		return
	}
	v.probing, v.reprobeAt = true, 0
	n := m.st.Node(v.name)
	p := Probe{Node: v.name, Session: v.session, Addr: n.Addr}
	if m.provesDeath(n) {
		m.emit(p)
	} else {
		m.emit(Inquiry(p))
	}
}

// provesDeath reports whether fast_failover accepts a refused connection at a node's address as proof
// of death. A loopback address of a node on another host is a tunnel, which can fail on its own.
func (m *Machine) provesDeath(n *fsm.Node) bool {
	switch m.st.Settings().FastFailover {
	case "refused":
		return true
	case "loopback":
		onOtherHost := n.Loopback != 0 && n.Loopback != m.cfg.Loopback
		return textutil.IsLoopback(n.Addr) && !onOtherHost
	}
	return false
}

// stopProbe cancels a member's probe, its retry and any proof of death that it has produced.
func (m *Machine) stopProbe(v *member) {
	if v.probing {
		m.emit(ProbeStop{Node: v.name, Session: v.session})
	}
	v.probing, v.provenDeadAt, v.reprobeAt = false, 0, 0
}

// awaitsProbe reports whether the result of a probe of session s still matters: the probe was not
// canceled, and the session has neither ended nor reconnected.
func (v *member) awaitsProbe(s sup.Session) bool {
	return v.probing && v.hasLiveSession(s) && !v.down && !v.connected()
}

// probeFinished handles a probe's result. A refused connection is evidence only against the session
// that was live before the dial, because the node may have registered again since.
func (m *Machine) probeFinished(ev Probed) {
	v := m.members[ev.Node]
	if v == nil || !v.awaitsProbe(ev.Session) {
		return
	}
	v.probing = false
	if ev.Crash != nil {
		v.crash = ev.Crash
	}
	n := m.st.Node(v.name)
	if !ev.Refused {
		v.reprobeAt = m.now + m.st.Lease().H
		m.detector.probeAt = min(m.detector.probeAt, v.reprobeAt)
		return
	}
	if !m.provesDeath(n) {
		return
	}
	v.provenDeadAt = m.now
	for _, b := range n.Behaviors {
		if b == sup.ExecBehavior {
			v.provenDeadAt += execProofDelay
		}
	}
	m.detector.scheduleCheck(v.provenDeadAt)
}

// retryProbes repeats the probes that ended without proof.
func (m *Machine) retryProbes() {
	if m.now < m.detector.probeAt {
		return
	}
	m.detector.probeAt = never
	for n := range m.st.Nodes() {
		v := m.syncMember(n)
		switch {
		case v.reprobeAt == 0:
		case m.now >= v.reprobeAt:
			v.reprobeAt = 0
			m.probe(v)
		default:
			m.detector.probeAt = min(m.detector.probeAt, v.reprobeAt)
		}
	}
}

// declareDead proposes NodeDown for each session that a refused connection has proven dead (P2), or
// whose lease and time for fencing have both passed (L1–L3).
func (m *Machine) declareDead() {
	if m.now < m.detector.checkAt {
		return
	}
	m.detector.checkAt = never
	for n := range m.st.Nodes() {
		v := m.syncMember(n)
		switch {
		case !v.isActive():
		case v.provenDeadAt != 0 && m.now >= v.provenDeadAt:
			m.queueNodeDown(v, WhyRefused)
		case m.now >= m.timeoutAt(v, n) && m.revokeAndCheckExpiry(v):
			m.queueNodeDown(v, WhyLeaseOver)
		default:
			m.detector.scheduleCheck(m.timeoutAt(v, n))
			if v.provenDeadAt != 0 {
				m.detector.scheduleCheck(v.provenDeadAt)
			}
		}
	}
}

// revokeAndCheckExpiry revokes a session's fast path, and then reports whether its last grant has
// run out. The order matters: the fast path could otherwise grant a lease after the check.
func (m *Machine) revokeAndCheckExpiry(v *member) bool {
	m.revokeFastPath(v)
	return m.now > v.expiry
}

// Causes of a node's loss, as shown in a child's last_exit.detail.
const (
	WhyRefused   = "its port refused connections"
	WhyLeaseOver = "its lease expired"
)

// queueNodeDown stops granting to a session, and then proposes its end (L4).
func (m *Machine) queueNodeDown(v *member, why string) {
	v.down = true
	m.revokeFastPath(v)
	if v.probing {
		m.stopProbe(v)
	}
	proven := why == WhyRefused && feature.ProvenDeath.In(m.st.Version())
	if v.crash != nil {
		why = v.crash.String()
	}
	m.queues.own = append(m.queues.own, newItem(fsm.Command{NodeDown: &fsm.NodeDown{
		Node: v.name, Session: v.session, Why: "node " + string(v.name) + " was lost: " + why, Crash: v.crash, Proven: proven,
	}}, 0))
}
