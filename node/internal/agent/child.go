package agent

import (
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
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
	inc sup.Incarnation
	// session is the session in which the child started. It differs from the machine's only for a
	// fenced child, or for a keep command that has survived a lapse.
	session sup.Session
	// phase only moves forward, and may skip running. It is changed by setPhase, which keeps
	// Machine.phases in step.
	phase phase
	// initialized is set once the child's init has returned, even if it is stopping by then.
	initialized bool
	pid         int // the main process of a command, once it is initialized
	// readinessSeq numbers the child's readiness reports, so that the acknowledgment of an older
	// report does not remove a newer one.
	readinessSeq    uint64
	shutdownTimeout int64 // from its spec, in ns; -1 means no limit
	// killAt is when the runner kills a stopping child, or never. Further stops can only make it
	// earlier. It is meaningless in other phases.
	killAt Instant

	actor  bool // it runs in this process; otherwise it is a command
	run    bool // it is an actor that a schedule has started
	keep   bool // it is a keep command, which survives a lapse; endSession clears this
	fenced bool // a lapse has killed it, and Machine.fenced counts it; never set together with keep

	// The remaining fields say why the child is stopping, which decides how its exit is reported.

	// moving means that the child is stopping in order to start elsewhere. Its exit is reported as
	// ReportMoved, because the leader's Move may not be committed yet (P3).
	moving bool
	// stoppedInPlace means that the node is leaving and could not move the child. Its exit is not
	// reported, because the end of the session frees its slot (P3).
	stoppedInPlace bool
	// confirmStop means that the leader ordered the stop in place, and waits for a confirmation
	// before it stops the next child in the tree's order (P4).
	confirmStop bool
	// withheld means that the child is an actor that stops for a restart in place. Its exit is
	// reported together with those of the other actors (U3).
	withheld bool
}

// isBeingTerminated reports whether the child is stopping because of an ordinary stop order, rather
// than for a move or because the node is leaving.
func (c *child) isBeingTerminated() bool {
	return c.phase == stopping && !c.moving && !c.stoppedInPlace
}

// findChild returns the child with key k if it is the incarnation inc, and otherwise nil.
func (m *Machine) findChild(k sup.Key, inc sup.Incarnation) *child {
	if c := m.children[k]; c != nil && c.inc == inc {
		return c
	}
	return nil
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

// handleSpawn carries out a spawn order. It starts the incarnation only if the order is for the
// current session, the lease is valid, and the incarnation is newer than the child's mark (A5).
func (m *Machine) handleSpawn(sp lease.Spawn) {
	otherSession := sp.Session != m.session && !m.mutant(SpawnWithoutSession)
	if m.session.IsZero() || m.leave.active || otherSession {
		m.refusedSpawns++
		return
	}
	if m.deadline == 0 { // nothing runs before the session's first grant (A4)
		if len(m.earlySpawns) < maxChildren {
			m.earlySpawns = append(m.earlySpawns, sp)
		} else {
			m.refusedSpawns++
		}
		return
	}
	// An actor would not survive the replacement of the process (U3).
	actorDuringRestart := m.restart.active() && sp.Behavior != sup.ExecBehavior
	mayFinish := sp.Attempt != nil && m.restart.admitsRuns()
	if !m.hasLease() || actorDuringRestart && !mayFinish {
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
	case c != nil: // another incarnation still runs here; the leader repeats a valid order
		m.refusedSpawns++
	case !m.marks.isNew(sp.Key, sp.Inc): // this incarnation or a later one was already started or stopped
		if !m.reports.resendExit(sp.Key, sp.Inc) {
			m.refusedSpawns++
			if m.marks.lostInCrash(sp.Key, sp.Inc) { // it may have run, and does not run now
				m.queueReport(fsm.Report{Key: sp.Key, Inc: sp.Inc, Kind: fsm.ReportEnded, Reason: sup.ExitNodeDown, Detail: LostInCrash})
			} else if m.marks.forgotten(sp.Key) {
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

// startChild records the incarnation in the mark, so that it starts only once, and has it started.
func (m *Machine) startChild(sp lease.Spawn) {
	m.marks.raise(sp.Key, sp.Inc)
	m.addChild(sp.Key, &child{
		inc: sp.Inc, session: m.session, shutdownTimeout: sp.ShutdownTimeout,
		keep: sp.Keep, actor: sp.Behavior != sup.ExecBehavior, run: sp.Behavior != sup.ExecBehavior && sp.Attempt != nil,
	})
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
		m.ranActors = true
	}
}

// handleStop carries out a stop order. It records the incarnation, so that it never starts here
// again, and reports its exit once nothing of it is running (A5). Stopping needs no lease.
func (m *Machine) handleStop(st lease.Stop) {
	if !m.isCurrentSession(st.Session) {
		return
	}
	if st.InPlace {
		m.handleStopInPlace(st)
		return
	}
	m.earlySpawns = slices.DeleteFunc(m.earlySpawns, func(sp lease.Spawn) bool {
		return sp.Key == st.Key && !st.Inc.Less(sp.Inc)
	})
	c := m.children[st.Key]
	if c != nil && !st.Inc.Less(c.inc) {
		c.moving = st.Move && !c.isBeingTerminated()
		c.stoppedInPlace = false
		m.requestStop(st.Key, c, st.Timeout)
		if c.inc == st.Inc {
			return // handleEnded reports the exit
		}
	}
	// The incarnation does not run here. Its spawn order may still be on its way.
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

// handleStarted reports that a child's init has returned.
func (m *Machine) handleStarted(ev Started) {
	c := m.findChild(ev.Key, ev.Inc)
	if c == nil || c.initialized {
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

// handleEnded forgets a child that has exited, and reports how it ended.
func (m *Machine) handleEnded(ev Ended) {
	c := m.findChild(ev.Key, ev.Inc)
	if c == nil {
		return
	}
	m.removeChild(ev.Key, c)
	if c.confirmStop {
		m.leave.confirmations = append(m.leave.confirmations, lease.Held{Key: ev.Key, Inc: ev.Inc})
	}
	if !m.reportsExit(c) {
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
	// Without a cause, Apply would derive one from the detail, which can quote the program.
	if ev.Reason == sup.ExitError && ev.Cause == "" {
		ev.Cause = "failed with an error"
		if kind == fsm.ReportInitFailed {
			ev.Cause = "failed to start"
		}
	}
	exit := fsm.Report{
		Key: ev.Key, Inc: ev.Inc, Kind: kind, Reason: ev.Reason,
		Detail: fsm.KeptText(ev.Detail), Output: fsm.KeptText(ev.Output), Cause: fsm.KeptText(ev.Cause),
		ExitStatus: ev.ExitStatus, LeftProcesses: ev.LeftProcesses, Leftovers: ev.Leftovers, RolledBack: ev.RolledBack,
		Unfit: ev.Unfit && kind != fsm.ReportMoved, Unleased: c.keep && !m.hasLease(),
		Undecodable: ev.Undecodable, Unreadable: ev.Unreadable,
	}
	if !c.actor || !m.recordActorExit(c, exit) {
		m.reports.add(exit, c.keep)
	}
}

// reportsExit reports whether the leader is told when the child exits. It is not told about a child
// that was fenced or stopped in place, because the end of the session frees that child's slot.
func (m *Machine) reportsExit(c *child) bool { return !c.stoppedInPlace && m.leaderTracks(c) }

// handleHanging reports a hanging child, unless it is being stopped in place or was fenced.
func (m *Machine) handleHanging(ev Hanging) {
	c := m.findChild(ev.Key, ev.Inc)
	if c == nil || !m.reportsExit(c) || m.reports.full() {
		return
	}
	m.queueReport(fsm.Report{Key: ev.Key, Inc: ev.Inc, Kind: fsm.ReportHanging})
}

// handleRechecked reports a change of readiness. It supersedes an earlier one that is unacknowledged.
func (m *Machine) handleRechecked(ev Rechecked) {
	c := m.findChild(ev.Key, ev.Inc)
	if c == nil {
		return
	}
	hasReadiness := c.phase == running || ev.Start != nil // a slow start reports its progress instead
	if !hasReadiness || !m.leaderTracks(c) {
		return
	}
	c.readinessSeq++
	m.reports.remove(reportID{ev.Key, ev.Inc, fsm.ReportReadiness})
	m.reports.compact()
	m.queueReport(fsm.Report{
		Key: ev.Key, Inc: ev.Inc, Kind: fsm.ReportReadiness,
		Seq: c.readinessSeq, Detail: fsm.KeptText(ev.Unready), Start: ev.Start,
	})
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
