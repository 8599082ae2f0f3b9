package agent

import (
	"cmp"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// leave is the state of a graceful leave (P3).
type leave struct {
	active              bool
	startedAt, deadline Instant
	stopInPlaceAt       Instant // when to give up on moves and stop the children in place
	killAt              Instant // when to kill the remaining children
	inPlace             bool    // the remaining children are being stopped in place
	reason              string  // why they were not moved
	killSent            bool

	stream   uint64 // stream of the last Goodbye, or 0
	sentAt   Instant
	sentDone bool // the last Goodbye had Done set

	notMoved       []sup.Key
	killedChildren []string     // the first children that were killed
	confirmations  []lease.Held // in-place stops to confirm in this step
}

// beginLeave begins a graceful leave, or shortens its deadline.
func (m *Machine) beginLeave(by Instant) {
	m.cancelRestart("the node was shut down")
	l := &m.leave
	if !l.active {
		*l = leave{active: true, startedAt: m.now, deadline: by}
		m.refusedSpawns += uint64(len(m.earlySpawns))
		m.earlySpawns, m.registration = nil, registerAttempt{}
	}
	if by > l.deadline {
		return
	}
	l.deadline = by
	span := max(0, l.deadline-m.now)
	l.killAt = l.deadline - min(m.fenceBudget, span/4)
	l.stopInPlaceAt = l.killAt - min(m.longestShutdownTimeout(), span/2)
}

// longestShutdownTimeout is the longest shutdown timeout of the children.
func (m *Machine) longestShutdownTimeout() int64 {
	var d int64
	for _, k := range m.sortedKeys() {
		s := m.children[k].shutdownTimeout
		if s < 0 {
			return never
		}
		d = max(d, s)
	}
	return d
}

// postponeStopInPlace reserves time only for the children that have yet to be stopped. A dependency
// can then keep running while a slower child finishes its requests.
func (m *Machine) postponeStopInPlace() {
	l := &m.leave
	if l.inPlace {
		return
	}
	longest := int64(-1)
	for _, c := range m.children { // any order: a maximum
		switch {
		case c.phase == stopping:
		case c.shutdownTimeout < 0:
			return
		default:
			longest = max(longest, c.shutdownTimeout)
		}
	}
	if longest >= 0 {
		l.stopInPlaceAt = max(l.stopInPlaceAt, l.killAt-longest)
	}
}

// advanceLeave advances a graceful leave. The leader moves the children; they stop in place if it cannot
// or time runs short. The leave ends when no children remain and the leader confirms or is
// unreachable, and at By at the latest.
func (m *Machine) advanceLeave() {
	l := &m.leave
	if !l.active {
		return
	}
	for batch := range slices.Chunk(l.confirmations, lease.MaxBatch) {
		m.send(lease.FromAgent{Stopped: batch})
	}
	l.confirmations = nil
	none := len(m.children) == 0
	granted := m.deadline != 0
	switch {
	case m.now >= l.deadline,
		none && m.session.IsZero(),
		none && m.stream.id == 0 && (l.inPlace || !granted),
		none && !granted && m.now >= l.startedAt+m.ttl:
		m.finishLeave()
		return
	}
	m.wakeBy(l.deadline)
	if none && !granted {
		m.wakeBy(l.startedAt + m.ttl)
	}
	m.enforceLeaveDeadlines()
	m.sendFinalGoodbye()
}

// enforceLeaveDeadlines stops the children in place if the shutdown deadline or lease expiry is near.
func (m *Machine) enforceLeaveDeadlines() {
	l := &m.leave
	if len(m.children) == 0 || m.session.IsZero() && m.keepCommands == 0 {
		return
	}
	if m.now >= l.stopInPlaceAt {
		m.postponeStopInPlace()
	}
	switch at := min(l.stopInPlaceAt, m.deadline-m.stallThreshold()); {
	case m.now < at:
		m.wakeBy(at)
	case m.now >= l.stopInPlaceAt:
		m.stopAllInPlace("the shutdown timeout of the node is nearly over")
	default:
		m.stopAllInPlace("no leader renews the node's lease")
	}
	if l.killSent {
		return
	}
	if m.now < l.killAt {
		m.wakeBy(l.killAt)
		return
	}
	l.killSent = true
	for _, k := range m.sortedKeys() {
		m.emit(Kill{Key: k, Inc: m.children[k].inc})
	}
}

// handleStopInPlace performs one step of the leader's ordered shutdown (P4).
func (m *Machine) handleStopInPlace(st lease.Stop) {
	l := &m.leave
	if !l.active {
		m.stopActor(st.Key, st.Inc, st.Timeout)
		return
	}
	c := m.children[st.Key]
	if c == nil || c.inc != st.Inc {
		l.confirmations = append(l.confirmations, lease.Held{Key: st.Key, Inc: st.Inc})
		return
	}
	l.reason = cmp.Or(l.reason, "the remaining children are temporary, or no other node can take them")
	c.stoppedInPlace, c.confirmStop = c.stoppedInPlace || c.phase != stopping, true
	m.requestStop(st.Key, c, st.Timeout)
}

// stopAllInPlace stops every child within its own shutdown timeout and by killAt.
func (m *Machine) stopAllInPlace(why string) {
	l := &m.leave
	if l.inPlace {
		return
	}
	l.inPlace, l.reason = true, why
	for _, k := range m.sortedKeys() {
		c := m.children[k]
		timeout := max(0, l.killAt-m.now)
		if c.shutdownTimeout >= 0 {
			timeout = min(timeout, c.shutdownTimeout)
		}
		c.stoppedInPlace = c.stoppedInPlace || c.phase != stopping
		m.requestStop(k, c, timeout)
	}
}

// leaveNotice returns the leave notice if it is due, once every H. It accompanies the reports, so
// that moved children are not placed on this node again.
func (m *Machine) leaveNotice() *lease.Goodbye {
	l := &m.leave
	if !l.active || l.stream == m.stream.id && m.now < l.sentAt+m.renewPeriod() {
		return nil
	}
	l.stream, l.sentAt, l.sentDone = m.stream.id, m.now, false
	m.postponeStopInPlace()
	return &lease.Goodbye{Session: m.session, Within: max(l.stopInPlaceAt-m.now, 1)}
}

// sendFinalGoodbye tells the leader that all children have stopped and been reported.
func (m *Machine) sendFinalGoodbye() {
	l := &m.leave
	if m.session.IsZero() || !m.hasLeader() {
		return
	}
	if len(m.children) == 0 && len(m.reports.unacked) == 0 && !l.sentDone {
		l.sentDone = true
		m.sendRequest(lease.FromAgent{Goodbye: &lease.Goodbye{Session: m.session, Done: true, Why: fsm.KeptText(l.explain())}})
	}
	m.wakeBy(l.sentAt + m.renewPeriod())
}

// handleFarewell handles the leader's answer to a Goodbye.
func (m *Machine) handleFarewell(f lease.Farewell) {
	switch {
	case !m.leave.active:
	case f.Done && len(m.children) == 0:
		m.finishLeave()
	case f.StopInPlace != "":
		m.stopAllInPlace(f.StopInPlace)
	}
}

// noteStoppedInPlace notes a child that was not handed over.
func (m *Machine) noteStoppedInPlace(k sup.Key, killed bool) {
	if l := &m.leave; l.active {
		l.notMoved = append(l.notMoved, k)
		if killed && len(l.killedChildren) < maxNamedKills {
			l.killedChildren = append(l.killedChildren, k.String())
		}
	}
}

// maxNamedKills bounds the children that the reason of a node_left event names.
const maxNamedKills = 5

// explain says why children were stopped in place. It also names those that were killed, because their
// exits are not reported.
func (l *leave) explain() string {
	if len(l.killedChildren) == 0 {
		return l.reason
	}
	return strings.TrimSuffix("killed "+strings.Join(l.killedChildren, ", ")+", which did not stop in time; "+l.reason, "; ")
}

// finishLeave completes the leave.
func (m *Machine) finishLeave() {
	kept := append(m.leave.notMoved, m.sortedKeys()...)
	slices.SortFunc(kept, compareKeys)
	m.finish(Left{Kept: slices.Compact(kept), Why: m.leave.explain()})
}
