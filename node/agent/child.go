package agent

import (
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// phase is the stage of an incarnation's life.
type phase uint8

const (
	starting phase = iota // its init has not returned
	running
	stopping
	phaseCount
)

// child is a local incarnation, from its Spawn action until its Ended event.
type child struct {
	inc             sup.Incarnation
	session         sup.Session
	phase           phase
	initialized     bool    // its init has returned
	pid             int     // a running command's main process
	readinessSeq    uint64  // changes of its readiness
	shutdownTimeout int64   // its ShutdownTimeout, ns; -1 = infinity
	killAt          Instant // kill deadline while stopping, or never
	moving          bool    // stopped for a move that may not be committed yet
	stoppedInPlace  bool    // stopped in place without an order; Left frees its slot, so its exit is not reported (P3)
	keep            bool    // survives a lapse
	fenced          bool    // counted in Machine.fenced
	confirmStop     bool    // the leader waits for its in-place stop
	actor           bool    // it runs in this process
	withheld        bool    // stopped in place for a restart, so its exit is reported with the others
}

// Holding returns the incarnations on this node, sorted by key.
func (m *Machine) Holding() []lease.Held {
	held := make([]lease.Held, 0, len(m.children))
	for _, k := range m.sortedKeys() {
		c := m.children[k]
		held = append(held, lease.Held{Key: k, Inc: c.inc, Running: c.initialized})
	}
	return held
}

// handleSpawn starts an incarnation if the session matches, the lease is valid and it is new (A5).
func (m *Machine) handleSpawn(sp lease.Spawn) {
	if m.session.IsZero() || m.leave.active || (sp.Session != m.session && !m.mutant(SpawnWithoutSession)) {
		m.refusedSpawns++
		return
	}
	if m.deadline == 0 { // before the first grant nothing runs (A4)
		if len(m.earlySpawns) < maxChildren {
			m.earlySpawns = append(m.earlySpawns, sp)
		} else {
			m.refusedSpawns++
		}
		return
	}
	if !m.hasLease() || m.restart.active() && sp.Behavior != sup.ExecBehavior { // U3
		m.refusedSpawns++
		return
	}
	c := m.children[sp.Key]
	if m.mutant(SpawnWithoutIncarnation) {
		if c != nil {
			m.removeChild(sp.Key, c)
		}
		m.startChild(sp)
		return
	}
	switch {
	case c != nil && c.inc == sp.Inc: // a repeated order: report the current state
		if c.initialized && c.phase == running {
			m.queueReport(fsm.Report{Key: sp.Key, Inc: c.inc, Kind: fsm.ReportRunning, PID: c.pid})
		}
	case c != nil: // an older incarnation, or its predecessor's exit is still unreported
		m.refusedSpawns++
	case !m.marks.isNew(sp.Key, sp.Inc):
		if !m.reports.resendExit(sp.Key, sp.Inc) {
			m.refusedSpawns++
			if m.marks.forgotten(sp.Key) {
				m.queueReport(fsm.Report{Key: sp.Key, Inc: sp.Inc, Kind: fsm.ReportInitFailed, Reason: sup.ExitError,
					Detail: "the start order arrived too late to be distinguished from a duplicate"})
			}
		}
	case len(m.children) >= maxChildren || m.reports.full():
		m.marks.raise(sp.Key, sp.Inc)
		m.queueReport(fsm.Report{Key: sp.Key, Inc: sp.Inc, Kind: fsm.ReportInitFailed, Reason: sup.ExitError,
			Detail: "the node has reached its maximum number of children", Unfit: true})
	default:
		m.startChild(sp)
	}
}

func (m *Machine) startChild(sp lease.Spawn) {
	m.marks.raise(sp.Key, sp.Inc)
	m.addChild(sp.Key, &child{inc: sp.Inc, session: m.session, shutdownTimeout: sp.ShutdownTimeout, keep: sp.Keep, actor: sp.Behavior != sup.ExecBehavior})
	m.emit(Spawn{sp})
}

func (m *Machine) addChild(k sup.Key, c *child) {
	m.children[k] = c
	m.digest.Add(k, c.inc)
	m.phases[c.phase]++
	if c.keep {
		m.keepCommands++
	}
	if c.actor {
		m.actors++
	}
}

// handleStop raises the mark to e, so that e never starts here again, and reports its exit once nothing
// of it is running (A5). Stopping needs no lease.
func (m *Machine) handleStop(st lease.Stop) {
	if m.session.IsZero() || st.Session != m.session {
		return
	}
	if st.InPlace {
		m.handleStopInPlace(st)
		return
	}
	m.earlySpawns = slices.DeleteFunc(m.earlySpawns, func(sp lease.Spawn) bool { return sp.Key == st.Key && !st.Inc.Less(sp.Inc) })
	c := m.children[st.Key]
	if c != nil && !st.Inc.Less(c.inc) {
		c.stoppedInPlace, c.moving = false, st.Move && (c.phase != stopping || c.moving || c.stoppedInPlace)
		m.requestStop(st.Key, c, st.Timeout)
		if c.inc == st.Inc {
			return
		}
	}
	if !m.mutant(StopWithoutMark) {
		m.marks.raise(st.Key, st.Inc)
	}
	if !m.reports.resendExit(st.Key, st.Inc) && !m.reports.full() {
		kind := fsm.ReportEnded
		if st.Move {
			kind = fsm.ReportMoved
		}
		m.queueReport(fsm.Report{Key: st.Key, Inc: st.Inc, Kind: kind, Reason: sup.ExitShutdown})
	}
}

// requestStop asks a child to stop. A repeated request can only shorten the timeout.
func (m *Machine) requestStop(k sup.Key, c *child, timeout int64) {
	killAt := never
	if timeout >= 0 && timeout < never-m.now {
		killAt = m.now + timeout
	}
	if c.phase == stopping && killAt >= c.killAt {
		return
	}
	m.setPhase(c, stopping)
	c.killAt = killAt
	m.emit(Stop{Key: k, Inc: c.inc, Timeout: timeout})
}

// setPhase moves a child to a phase.
func (m *Machine) setPhase(c *child, p phase) {
	m.phases[c.phase]--
	m.phases[p]++
	c.phase = p
}

func (m *Machine) handleStarted(ev Started) {
	c := m.children[ev.Key]
	if c == nil || c.inc != ev.Inc || c.initialized {
		return
	}
	c.initialized, c.pid = true, ev.PID
	if c.phase == stopping {
		return // the leader now waits only for its exit
	}
	m.setPhase(c, running)
	if m.leaderTracks(c) {
		m.queueReport(fsm.Report{Key: ev.Key, Inc: ev.Inc, Kind: fsm.ReportRunning, PID: ev.PID})
	}
}

func (m *Machine) handleEnded(ev Ended) {
	c := m.children[ev.Key]
	if c == nil || c.inc != ev.Inc {
		return
	}
	m.removeChild(ev.Key, c)
	if c.confirmStop {
		m.leave.confirmations = append(m.leave.confirmations, lease.Held{Key: ev.Key, Inc: ev.Inc})
	}
	if c.stoppedInPlace || !m.leaderTracks(c) {
		m.noteStoppedInPlace(ev.Key, c.stoppedInPlace && ev.Reason == sup.ExitKilled)
		return
	}
	kind := fsm.ReportEnded
	switch {
	case c.moving:
		kind = fsm.ReportMoved
	case c.phase == starting && ev.Reason != sup.ExitNodeDown: // losing the guardian is not an init failure (A6)
		kind = fsm.ReportInitFailed
	}
	if ev.Reason == sup.ExitError && ev.Cause == "" { // Apply would look for a cause in the program's own text
		ev.Cause = "failed with an error"
		if kind == fsm.ReportInitFailed {
			ev.Cause = "failed to start"
		}
	}
	exit := fsm.Report{Key: ev.Key, Inc: ev.Inc, Kind: kind, Reason: ev.Reason, Detail: fsm.KeptText(ev.Detail), Output: fsm.KeptText(ev.Output),
		Cause: fsm.KeptText(ev.Cause), ExitStatus: ev.ExitStatus, LeftProcesses: ev.LeftProcesses, RolledBack: ev.RolledBack,
		Unfit: ev.Unfit && kind != fsm.ReportMoved, Unleased: c.keep && !m.hasLease()}
	if !c.actor || !m.recordActorExit(c, exit) {
		m.reports.add(exit, c.keep)
	}
}

// handleHanging reports a hanging child, unless it is being stopped in place or was fenced.
func (m *Machine) handleHanging(ev Hanging) {
	c := m.children[ev.Key]
	if c == nil || c.inc != ev.Inc || c.stoppedInPlace || !m.leaderTracks(c) || m.reports.full() {
		return
	}
	m.queueReport(fsm.Report{Key: ev.Key, Inc: ev.Inc, Kind: fsm.ReportHanging})
}

// handleRechecked reports a change of readiness. It supersedes an earlier one that is unacknowledged.
func (m *Machine) handleRechecked(ev Rechecked) {
	c := m.children[ev.Key]
	if c == nil || c.inc != ev.Inc || c.phase != running && ev.Start == nil || !m.leaderTracks(c) {
		return
	}
	c.readinessSeq++
	m.reports.remove(reportID{ev.Key, ev.Inc, fsm.ReportReadiness})
	m.reports.compact()
	m.queueReport(fsm.Report{Key: ev.Key, Inc: ev.Inc, Kind: fsm.ReportReadiness, Seq: c.readinessSeq, Detail: fsm.KeptText(ev.Unready), Start: ev.Start})
}

// removeChild forgets a child that has exited.
func (m *Machine) removeChild(k sup.Key, c *child) {
	delete(m.children, k)
	m.digest.Remove(k, c.inc)
	m.phases[c.phase]--
	if c.keep {
		m.keepCommands--
	}
	if c.actor {
		m.actors--
	}
	if c.fenced {
		m.fenced--
	}
}

// sortedKeys returns the sorted keys of the children.
func (m *Machine) sortedKeys() []sup.Key {
	keys := make([]sup.Key, 0, len(m.children))
	for k := range m.children { // any order: sorted below
		keys = append(keys, k)
	}
	slices.SortFunc(keys, compareKeys)
	return keys
}

func compareKeys(a, b sup.Key) int {
	if c := strings.Compare(string(a.Supervisor), string(b.Supervisor)); c != 0 {
		return c
	}
	return strings.Compare(string(a.Child), string(b.Child))
}
