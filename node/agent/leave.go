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
	on      bool
	at, by  Instant
	hereAt  Instant // when to give up on moves and stop the children in place
	killAt  Instant // when to kill the remaining children
	inPlace bool    // the remaining children are being stopped in place
	why     string  // why they were not moved
	killed  bool

	stream uint64 // stream of the last Goodbye, or 0
	sent   Instant
	done   bool // the last Goodbye had Done set

	kept    []sup.Key
	forced  []string     // the first children that were killed
	stopped []lease.Held // in-place stops to confirm in this step
}

// beginLeave begins a graceful leave, or shortens its deadline.
func (m *Machine) beginLeave(by Instant) {
	m.cancelRestart("the node was shut down")
	l := &m.leave
	if !l.on {
		*l = leave{on: true, at: m.now, by: by}
		m.refusedSpawns += uint64(len(m.earlySpawns))
		m.earlySpawns, m.registration = nil, registerAttempt{}
	}
	if by > l.by {
		return
	}
	l.by = by
	span := max(0, l.by-m.now)
	l.killAt = l.by - min(m.fenceBudget, span/4)
	l.hereAt = l.killAt - min(m.longest(), span/2)
}

// longest is the longest shutdown timeout of the children.
func (m *Machine) longest() int64 {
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

// postponeStopHere reserves time only for the children that have yet to be stopped. A dependency
// can then keep running while a slower child finishes its requests.
func (m *Machine) postponeStopHere() {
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
		l.hereAt = max(l.hereAt, l.killAt-longest)
	}
}

// leaving advances a graceful leave. The leader moves the children; they stop in place if it cannot
// or time runs short. The leave ends when no children remain and the leader confirms or is
// unreachable, and at By at the latest.
func (m *Machine) leaving() {
	l := &m.leave
	if !l.on {
		return
	}
	for batch := range slices.Chunk(l.stopped, lease.MaxBatch) {
		m.send(lease.FromAgent{Stopped: batch})
	}
	l.stopped = nil
	none := len(m.children) == 0
	granted := m.deadline != 0
	switch {
	case m.now >= l.by,
		none && m.session.IsZero(),
		none && m.stream.id == 0 && (l.inPlace || !granted),
		none && !granted && m.now >= l.at+m.ttl:
		m.gone()
		return
	}
	m.wakeBy(l.by)
	if none && !granted {
		m.wakeBy(l.at + m.ttl)
	}
	m.settle()
	m.goodbye()
}

// settle stops the children in place if the shutdown deadline or lease expiry is near.
func (m *Machine) settle() {
	l := &m.leave
	if len(m.children) == 0 || m.session.IsZero() && m.keepCommands == 0 {
		return
	}
	if m.now >= l.hereAt {
		m.postponeStopHere()
	}
	switch at := min(l.hereAt, m.deadline-m.stallThreshold()); {
	case m.now < at:
		m.wakeBy(at)
	case m.now >= l.hereAt:
		m.stopHere("the shutdown timeout of the node is nearly over")
	default:
		m.stopHere("no leader renews the node's lease")
	}
	if l.killed {
		return
	}
	if m.now < l.killAt {
		m.wakeBy(l.killAt)
		return
	}
	l.killed = true
	for _, k := range m.sortedKeys() {
		m.emit(Kill{Key: k, Inc: m.children[k].inc})
	}
}

// stopInPlace performs one step of the leader's ordered shutdown (P4).
func (m *Machine) stopInPlace(st lease.Stop) {
	l := &m.leave
	if !l.on {
		m.stopActor(st.Key, st.Inc, st.Timeout)
		return
	}
	c := m.children[st.Key]
	if c == nil || c.inc != st.Inc {
		l.stopped = append(l.stopped, lease.Held{Key: st.Key, Inc: st.Inc})
		return
	}
	l.why = cmp.Or(l.why, "the remaining children are temporary, or no other node can take them")
	c.stoppedInPlace, c.confirmStop = c.stoppedInPlace || c.phase != stopping, true
	m.requestStop(st.Key, c, st.Timeout)
}

// stopHere stops every child within its own shutdown timeout and by killAt.
func (m *Machine) stopHere(why string) {
	l := &m.leave
	if l.inPlace {
		return
	}
	l.inPlace, l.why = true, why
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
	if !l.on || l.stream == m.stream.id && m.now < l.sent+m.renewPeriod() {
		return nil
	}
	l.stream, l.sent, l.done = m.stream.id, m.now, false
	m.postponeStopHere()
	return &lease.Goodbye{Session: m.session, Within: max(l.hereAt-m.now, 1)}
}

// goodbye tells the leader that all children have stopped and been reported.
func (m *Machine) goodbye() {
	l := &m.leave
	if m.session.IsZero() || !m.hasLeader() {
		return
	}
	if len(m.children) == 0 && len(m.reports.unacked) == 0 && !l.done {
		l.done = true
		m.sendRequest(lease.FromAgent{Goodbye: &lease.Goodbye{Session: m.session, Done: true, Why: fsm.KeptText(l.explain())}})
	}
	m.wakeBy(l.sent + m.renewPeriod())
}

// farewell handles the leader's answer to a Goodbye.
func (m *Machine) farewell(f lease.Farewell) {
	switch {
	case !m.leave.on:
	case f.Done && len(m.children) == 0:
		m.gone()
	case f.StopInPlace != "":
		m.stopHere(f.StopInPlace)
	}
}

// noteStoppedInPlace notes a child that was not handed over.
func (m *Machine) noteStoppedInPlace(k sup.Key, killed bool) {
	if l := &m.leave; l.on {
		l.kept = append(l.kept, k)
		if killed && len(l.forced) < maxNamedKills {
			l.forced = append(l.forced, k.String())
		}
	}
}

// maxNamedKills bounds the children that the reason of a node_left event names.
const maxNamedKills = 5

// explain says why children were stopped in place. It also names those that were killed, because their
// exits are not reported.
func (l *leave) explain() string {
	if len(l.forced) == 0 {
		return l.why
	}
	return strings.TrimSuffix("killed "+strings.Join(l.forced, ", ")+", which did not stop in time; "+l.why, "; ")
}

// gone completes the leave.
func (m *Machine) gone() {
	kept := append(m.leave.kept, m.sortedKeys()...)
	slices.SortFunc(kept, compareKeys)
	m.finish(Left{Kept: slices.Compact(kept), Why: m.leave.explain()})
}
