package agent

import (
	"cmp"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// leave is the state of a graceful leave (P3). The leader first moves the children to other nodes.
// Those that remain are stopped in place, and finally killed.
type leave struct {
	// active is set when the leave begins, and is never cleared. No child starts afterwards.
	active    bool
	startedAt Instant

	// The deadlines of the stages satisfy stopInPlaceAt <= killAt <= deadline.
	stopInPlaceAt Instant // when to give up on moves and stop the children in place
	killAt        Instant // when to kill the remaining children
	deadline      Instant // when the leave ends, even if children remain; it can only become earlier

	inPlace  bool   // all remaining children have been asked to stop in place
	reason   string // why children were not moved
	killSent bool   // all remaining children have been killed

	// These fields describe the latest Goodbye, which is repeated until the leave ends.
	stream   uint64 // the stream on which it was sent, or zero before the first
	sentAt   Instant
	sentDone bool // it said that all children have exited

	notMoved       []sup.Key    // the children that exited without being moved
	killedChildren []string     // up to maxNamedKills of those that had to be killed
	confirmations  []lease.Held // stops in place to confirm to the leader at the end of this step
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
	remaining := max(0, l.deadline-m.now)
	l.killAt = l.deadline - min(m.fenceBudget, remaining/4)
	l.stopInPlaceAt = l.killAt - min(m.longestShutdownTimeout(), remaining/2)
}

// longestShutdownTimeout returns the longest shutdown timeout of the children, or never if one of
// them has no limit.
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

// advanceLeave advances a graceful leave. The leader moves the children; they stop in place if it
// cannot or time runs short. The leave ends when no children remain and the leader confirms or is
// unreachable, and at its deadline at the latest.
func (m *Machine) advanceLeave() {
	l := &m.leave
	if !l.active {
		return
	}
	for batch := range slices.Chunk(l.confirmations, lease.MaxBatch) {
		m.send(lease.FromAgent{Stopped: batch})
	}
	l.confirmations = nil
	empty := len(m.children) == 0
	if m.now >= l.deadline || empty && !m.expectsFarewell() {
		m.finishLeave()
		return
	}
	m.wakeBy(l.deadline)
	if empty && m.deadline == 0 {
		m.wakeBy(l.startedAt + m.ttl)
	}
	m.enforceLeaveDeadlines()
	m.sendFinalGoodbye()
}

// expectsFarewell reports whether a leaving node without children should still wait for the leader
// to confirm the end of its session.
func (m *Machine) expectsFarewell() bool {
	l := &m.leave
	connected, granted := m.stream.id != 0, m.deadline != 0
	switch {
	case m.session.IsZero():
		return false
	case !connected && (l.inPlace || !granted):
		return false
	}
	// The wait ends with the lease. A session without a grant has none, so it waits for one TTL.
	return granted || m.now < l.startedAt+m.ttl
}

// enforceLeaveDeadlines stops the children in place if the deadline of the leave or the end of the
// lease is near, and kills those that remain at killAt.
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

// handleStopInPlace stops a child that the leader cannot move, and confirms its exit. The leader
// sends these orders one after another, in the stop order of the tree (P4). If the node is not
// leaving, the order belongs to a restart in place.
func (m *Machine) handleStopInPlace(st lease.Stop) {
	l := &m.leave
	if !l.active {
		m.stopActor(st.Key, st.Inc, st.Timeout)
		return
	}
	c := m.findChild(st.Key, st.Inc)
	if c == nil {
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

// leaveNotice returns the Goodbye that announces the leave, once in every renewal interval and on
// each new stream, and otherwise nil. It accompanies the reports, so that moved children are not
// placed on this node again.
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
		goodbye := &lease.Goodbye{Session: m.session, Done: true, Why: fsm.KeptText(l.explain())}
		m.sendRequest(lease.FromAgent{Goodbye: goodbye})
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

// noteStoppedInPlace records that a child of a leaving node has exited without being moved.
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

// unexpected returns those of the children stopped in place that deserve a warning. A member of a per-node set
// always stops in place, so members are left out unless a child had to be killed.
func (l *leave) unexpected(inPlace []sup.Key) []sup.Key {
	if l.killSent || len(l.killedChildren) > 0 {
		return inPlace
	}
	return slices.DeleteFunc(slices.Clone(inPlace), func(k sup.Key) bool { return k.Child.IsMember() })
}

// finishLeave completes the leave.
func (m *Machine) finishLeave() {
	kept := append(m.leave.notMoved, m.sortedKeys()...)
	slices.SortFunc(kept, compareKeys)
	m.finish(Left{Kept: slices.Compact(kept), Why: m.leave.explain()})
}
