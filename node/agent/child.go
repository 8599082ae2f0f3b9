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
	inc      sup.Incarnation
	session  sup.Session
	phase    phase
	inited   bool    // its init has returned
	pid      int     // a running command's main process
	rechecks uint64  // changes of its readiness
	shutdown int64   // its ShutdownTimeout, ns; -1 = infinity
	killAt   Instant // kill deadline while stopping, or never
	moving   bool    // stopped for a move that may not be committed yet
	own      bool    // stopped in place without an order; Left frees its slot, so its exit is not reported (P3)
	keep     bool    // survives a lapse
	fenced   bool    // counted in Machine.fenced
	confirm  bool    // the leader waits for its in-place stop
	actor    bool    // it runs in this process
	withheld bool    // stopped in place for a restart, so its exit is reported with the others
}

// Holding returns the incarnations on this node, sorted by key.
func (m *Machine) Holding() []lease.Held {
	held := make([]lease.Held, 0, len(m.children))
	for _, k := range m.keys() {
		c := m.children[k]
		held = append(held, lease.Held{Key: k, Inc: c.inc, Running: c.inited})
	}
	return held
}

// spawn starts an incarnation if the session matches, the lease is valid and it is new (A5).
func (m *Machine) spawn(sp lease.Spawn) {
	if m.session.IsZero() || m.leave.on || (sp.Session != m.session && !m.mutant(SpawnWithoutSession)) {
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
	if !m.live() || m.restart.active() && sp.Behavior != sup.ExecBehavior { // U3
		m.refusedSpawns++
		return
	}
	c := m.children[sp.Key]
	if m.mutant(SpawnWithoutIncarnation) {
		if c != nil {
			m.drop(sp.Key, c)
		}
		m.start(sp)
		return
	}
	switch {
	case c != nil && c.inc == sp.Inc: // a repeated order: report the current state
		if c.inited && c.phase == running {
			m.report(fsm.Report{Key: sp.Key, Inc: c.inc, Kind: fsm.ReportRunning, PID: c.pid})
		}
	case c != nil: // an older incarnation, or its predecessor's exit is still unreported
		m.refusedSpawns++
	case !m.marks.below(sp.Key, sp.Inc):
		if !m.reports.repeat(sp.Key, sp.Inc) {
			m.refusedSpawns++
			if m.marks.forgotten(sp.Key) {
				m.report(fsm.Report{Key: sp.Key, Inc: sp.Inc, Kind: fsm.ReportInitFailed, Reason: sup.ExitError,
					Detail: "the start order arrived too late to be distinguished from a duplicate"})
			}
		}
	case len(m.children) >= maxChildren || m.reports.full():
		m.marks.raise(sp.Key, sp.Inc)
		m.report(fsm.Report{Key: sp.Key, Inc: sp.Inc, Kind: fsm.ReportInitFailed, Reason: sup.ExitError,
			Detail: "the node has reached its maximum number of children", Unfit: true})
	default:
		m.start(sp)
	}
}

func (m *Machine) start(sp lease.Spawn) {
	m.marks.raise(sp.Key, sp.Inc)
	m.add(sp.Key, &child{inc: sp.Inc, session: m.session, shutdown: sp.ShutdownTimeout, keep: sp.Keep, actor: sp.Behavior != sup.ExecBehavior})
	m.emit(Spawn{sp})
}

func (m *Machine) add(k sup.Key, c *child) {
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

// stop raises the mark to e, so that e never starts here again, and reports its exit once nothing
// of it is running (A5). Stopping needs no lease.
func (m *Machine) stop(st lease.Stop) {
	if m.session.IsZero() || st.Session != m.session {
		return
	}
	if st.InPlace {
		m.stopInPlace(st)
		return
	}
	m.earlySpawns = slices.DeleteFunc(m.earlySpawns, func(sp lease.Spawn) bool { return sp.Key == st.Key && !st.Inc.Less(sp.Inc) })
	c := m.children[st.Key]
	if c != nil && !st.Inc.Less(c.inc) {
		c.own, c.moving = false, st.Move && (c.phase != stopping || c.moving || c.own)
		m.halt(st.Key, c, st.Timeout)
		if c.inc == st.Inc {
			return
		}
	}
	if !m.mutant(StopWithoutMark) {
		m.marks.raise(st.Key, st.Inc)
	}
	if !m.reports.repeat(st.Key, st.Inc) && !m.reports.full() {
		kind := fsm.ReportEnded
		if st.Move {
			kind = fsm.ReportMoved
		}
		m.report(fsm.Report{Key: st.Key, Inc: st.Inc, Kind: kind, Reason: sup.ExitShutdown})
	}
}

// halt asks a child to stop. A repeated request can only shorten the timeout.
func (m *Machine) halt(k sup.Key, c *child, timeout int64) {
	killAt := never
	if timeout >= 0 && timeout < never-m.now {
		killAt = m.now + timeout
	}
	if c.phase == stopping && killAt >= c.killAt {
		return
	}
	m.enter(c, stopping)
	c.killAt = killAt
	m.emit(Stop{Key: k, Inc: c.inc, Timeout: timeout})
}

// enter moves a child to a phase.
func (m *Machine) enter(c *child, p phase) {
	m.phases[c.phase]--
	m.phases[p]++
	c.phase = p
}

func (m *Machine) started(ev Started) {
	c := m.children[ev.Key]
	if c == nil || c.inc != ev.Inc || c.inited {
		return
	}
	c.inited, c.pid = true, ev.PID
	if c.phase == stopping {
		return // the leader now waits only for its exit
	}
	m.enter(c, running)
	if m.tracks(c) {
		m.report(fsm.Report{Key: ev.Key, Inc: ev.Inc, Kind: fsm.ReportRunning, PID: ev.PID})
	}
}

func (m *Machine) ended(ev Ended) {
	c := m.children[ev.Key]
	if c == nil || c.inc != ev.Inc {
		return
	}
	m.drop(ev.Key, c)
	if c.confirm {
		m.leave.stopped = append(m.leave.stopped, lease.Held{Key: ev.Key, Inc: ev.Inc})
	}
	if c.own || !m.tracks(c) {
		m.noteStoppedInPlace(ev.Key, c.own && ev.Reason == sup.ExitKilled)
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
		Unfit: ev.Unfit && kind != fsm.ReportMoved, Unleased: c.keep && !m.live()}
	if !c.actor || !m.actorEnded(c, exit) {
		m.reports.add(exit, c.keep)
	}
}

// hangs reports a hanging child, unless it is being stopped in place or was fenced.
func (m *Machine) hangs(ev Hanging) {
	c := m.children[ev.Key]
	if c == nil || c.inc != ev.Inc || c.own || !m.tracks(c) || m.reports.full() {
		return
	}
	m.report(fsm.Report{Key: ev.Key, Inc: ev.Inc, Kind: fsm.ReportHanging})
}

// rechecked reports a change of readiness. It supersedes an earlier one that is unacknowledged.
func (m *Machine) rechecked(ev Rechecked) {
	c := m.children[ev.Key]
	if c == nil || c.inc != ev.Inc || c.phase != running && ev.Start == nil || !m.tracks(c) {
		return
	}
	c.rechecks++
	m.reports.remove(reportID{ev.Key, ev.Inc, fsm.ReportReadiness})
	m.reports.compact()
	m.report(fsm.Report{Key: ev.Key, Inc: ev.Inc, Kind: fsm.ReportReadiness, Seq: c.rechecks, Detail: fsm.KeptText(ev.Unready), Start: ev.Start})
}

// drop forgets a child that has exited.
func (m *Machine) drop(k sup.Key, c *child) {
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

// keys returns the sorted keys of the children.
func (m *Machine) keys() []sup.Key {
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
