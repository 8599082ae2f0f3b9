package agent

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// defaultExtension is the length of the lease that covers a restart in place.
const defaultExtension = 30e9

// Restart begins a restart in place, which replaces the process but keeps its session and its
// commands (U1–U5). RestartProgress reports how far it is.
type Restart struct {
	To     fsm.Restarting
	Within int64 // how long the actors may take to move or stop, ns
}

// CancelRestart ends a restart in place whose process was not replaced.
type CancelRestart struct{ Why string }

// RestartProgress reports that a restart is announced, then that the machine is Ready for Export, or
// at any time that the restart has failed.
type RestartProgress struct {
	Ready   bool
	Failure string
}

func (Restart) agentEvent()          {}
func (CancelRestart) agentEvent()    {}
func (RestartProgress) agentAction() {}

// restartStage is the progress of a restart in place.
type restartStage uint8

const (
	notRestarting  restartStage = iota
	announcing                  // waits for the cluster to accept the restart
	movingActors                // waits for the actors to move or stop, because they cannot survive it
	extending                   // waits for the extension of the lease
	readyToExport               // waits for the process to be replaced
	retracting                  // the restart is over or canceled; waits for a grant that can replace the extension
	resuming                    // waits for the cluster to record the end of the restart
	awaitingServer              // the only server restarts rather than this node, which extends its lease meanwhile
)

// restart is the state of a restart in place, in which the node replaces its process but keeps its
// session and its commands. A lapse resets it.
type restart struct {
	stage        restartStage
	actorTimeout int64 // how long the actors may take to move or stop, in ns
	// stopAt is when the agent stops the remaining actors itself, without waiting for the leader's
	// orders. It is halfway through actorTimeout, or through what remained of it when the last run ended.
	stopAt Instant
	// cancelRunsAt is when the agent cancels the runs of scheduled actors, or never once it has. The leader
	// stops no actor in place while a run may need it, so the runs must end well before stopAt.
	cancelRunsAt Instant
	// failAt is when the restart is canceled because the current stage has taken too long. It applies
	// to announcing, movingActors and extending.
	failAt  Instant
	failure string // why the restart was canceled; Resume passes it to the cluster
	// needsResume is set while the cluster may list a restart of this node that Resume has yet to
	// end. No other restart begins until then.
	needsResume bool
	// reportsCrash means that there is no restart, and Resume only reports a crash of the previous process.
	reportsCrash bool
	// term is the term of the only server when it announced its restart. A later term shows that
	// the server is back. It is used only in awaitingServer.
	term leaderTerm

	// step is the request that the leader has yet to answer, or nil. There is at most one.
	step *fsm.RestartStep
	// An extension counts from this time, which is read before the step is first sent. The answer
	// could belong to any repetition, so a later time would not be safe (U4).
	firstSentAt Instant
	stream      uint64 // the stream on which the step was last sent, at sentAt
	sentAt      Instant

	// withheldExits are the exits of the actors that stopped in place, in the order in which they
	// happened. They are reported when all actors have stopped, or the restart is canceled.
	withheldExits []fsm.Report
	confirmations []lease.Held // stops in place to confirm to the leader at the end of this step
}

// active reports whether the process intends to replace itself, and so starts no actors.
func (r *restart) active() bool { return r.stage >= announcing && r.stage <= readyToExport }

// admitsRuns reports whether a run that was placed before the announcement may still start.
func (r *restart) admitsRuns() bool {
	return r.stage == announcing || r.stage == movingActors && r.cancelRunsAt != never
}

func (m *Machine) extension() int64 { return cmp.Or(m.cfg.Extension, defaultExtension) }

// stepTimeout bounds the wait for the cluster's answer. It leaves most of an extension for the restart.
func (m *Machine) stepTimeout() int64 { return m.extension() / 3 }

// beginRestart announces a restart to the cluster, or reports why the node cannot restart now.
func (m *Machine) beginRestart(ev Restart) {
	switch r := &m.restart; {
	case m.leave.active:
		m.emit(RestartProgress{Failure: "it is leaving the cluster"})
	case !m.hasLease():
		m.emit(RestartProgress{Failure: "it has no lease; see `supnode status`"})
	case r.active() || r.needsResume:
		m.emit(RestartProgress{Failure: "its previous restart has not finished"})
	case r.stage == awaitingServer && (r.step != nil || m.deadline > m.grantedUntil):
		// If the cluster refused this restart, the node would give up the extension that it needs.
		m.emit(RestartProgress{Failure: "the only server is restarting; wait until it has finished"})
	default:
		*r = restart{stage: announcing, actorTimeout: ev.Within, failAt: m.now + m.stepTimeout(), needsResume: true}
		m.beginStep(fsm.RestartStep{Announce: &ev.To})
	}
}

// cancelRestart keeps this process serving, and tells the cluster so.
func (m *Machine) cancelRestart(why string) {
	r := &m.restart
	if !r.active() {
		return
	}
	m.reportWithheldExits()
	m.emit(RestartProgress{Failure: why})
	r.stage, r.failure, r.step, m.renewAt = retracting, fsm.KeptText(why), nil, m.now
}

// abandonRestart forgets a restart whose session has ended.
func (m *Machine) abandonRestart(why string) {
	if m.restart.active() {
		m.emit(RestartProgress{Failure: "it lost its lease: " + why})
	}
	m.restart = restart{}
}

// beginStep replaces the unanswered step, if there is one. sendStep sends the new one.
func (m *Machine) beginStep(c fsm.RestartStep) {
	m.restartSeq++
	c.Node, c.Session, c.Seq = m.cfg.Node, m.session, m.restartSeq
	r := &m.restart
	r.step, r.firstSentAt, r.stream = &c, m.now, 0
}

// extendForServerRestart extends the lease because the only server is about to restart (U4).
func (m *Machine) extendForServerRestart(s sup.Session) {
	r := &m.restart
	if s != m.session || !m.hasLease() {
		return
	}
	ownRestartUnfinished := r.needsResume || r.failure != ""
	alreadyRequested := r.stage == awaitingServer && r.step != nil
	if !ownRestartUnfinished && !alreadyRequested {
		*r = restart{stage: awaitingServer, term: m.leaderTerm}
		m.beginStep(fsm.RestartStep{Extend: m.extension()})
	}
}

// endServerExtension begins to give up the extension, because the only server is back or has
// canceled its restart.
func (m *Machine) endServerExtension() {
	if r := &m.restart; r.stage == awaitingServer {
		r.stage, r.step = retracting, nil
	}
}

// handleStepReply handles the leader's answer to the latest step.
func (m *Machine) handleStepReply(a lease.RestartReply) {
	r := &m.restart
	c := r.step
	if c == nil {
		return
	}
	answersOtherStep := a.Session != c.Session || a.Seq != c.Seq && !m.mutant(ExtensionOfAnyStep)
	if answersOtherStep {
		return
	}
	r.step = nil
	switch {
	case c.Resume != nil:
		m.crashReported = m.crashReported || r.reportsCrash
		*r = restart{}
	case a.Refused != "":
		r.needsResume = false
		m.cancelRestart(a.Refused)
	case c.Announce != nil:
		r.stage, r.stopAt, r.failAt = movingActors, m.now+r.actorTimeout/2, m.now+r.actorTimeout
		r.cancelRunsAt = m.now + r.actorTimeout/4
		m.emit(RestartProgress{})
	default:
		m.setDeadline(max(m.deadline, r.firstSentAt+c.Extend))
		if r.stage == extending {
			r.stage = readyToExport
			m.emit(RestartProgress{Ready: true})
		}
	}
}

// advanceRestart moves a restart to its next stage, or cancels it if a stage has taken too long.
func (m *Machine) advanceRestart() {
	r := &m.restart
	if r.stage == notRestarting {
		return
	}
	for batch := range slices.Chunk(r.confirmations, lease.MaxBatch) {
		m.send(lease.FromAgent{Stopped: batch})
	}
	r.confirmations = nil
	switch late := m.now >= r.failAt; {
	case r.stage == movingActors && m.actors == 0:
		m.reportWithheldExits()
		r.stage, r.failAt = extending, m.now+m.stepTimeout()
		m.beginStep(fsm.RestartStep{Extend: m.extension()})
	case r.stage == movingActors && late:
		m.cancelRestart(fmt.Sprintf("%s did not stop within shutdown_timeout", m.describeActors()))
	case r.stage == movingActors:
		m.cancelRunsIfLate()
		m.stopActorsIfLate()
	case r.stage == announcing && late:
		m.cancelRestart("no leader committed the restart; see `supnode servers list`")
	case r.stage == extending && late:
		m.cancelRestart("the leases were not extended in time; see `supnode nodes list`")
	case r.stage == awaitingServer && r.term != m.leaderTerm:
		m.endServerExtension()
	}
	if r.stage == retracting {
		m.retractExtension()
	}
	if r.active() && r.stage != readyToExport {
		m.wakeBy(r.failAt)
	}
}

// sendStep sends the unanswered step, and repeats it in every renewal interval. It runs after
// sendReports, so that a stopped actor can start elsewhere at once.
func (m *Machine) sendStep() {
	r := &m.restart
	if r.step == nil || !m.hasLeader() {
		return
	}
	if r.stream != m.stream.id || m.now >= r.sentAt+m.renewPeriod() {
		r.stream, r.sentAt = m.stream.id, m.now
		m.send(lease.FromAgent{RestartStep: r.step})
	}
	m.wakeBy(r.sentAt + m.renewPeriod())
}

// retractExtension gives up an extension as soon as an ordinary grant can replace it, and then ends
// the restart (U5). The order matters, because the leader stops honoring the extension when it
// applies Resume.
func (m *Machine) retractExtension() {
	r := &m.restart
	if m.deadline > m.grantedUntil && !m.mutant(ExtensionNotRetracted) {
		if !m.stream.granted || m.grantedUntil-m.now < m.ttl/2 {
			return // wait for a grant on this stream that leaves at least half of a lease
		}
		m.setDeadline(m.grantedUntil)
	}
	r.stage = resuming
	m.beginStep(fsm.RestartStep{Resume: m.describeProcess()})
}

// describeProcess returns the content of the step that ends a restart.
func (m *Machine) describeProcess() *fsm.Resumed {
	c := &m.cfg
	return &fsm.Resumed{
		Failure: m.restart.failure, Admin: c.Admin, Tags: c.Tags, Behaviors: c.Behaviors, Level: c.Level, Loopback: c.Loopback,
	}
}

// stopActor stops an actor that could not be moved, and confirms that once it has exited (U3).
func (m *Machine) stopActor(k sup.Key, inc sup.Incarnation, timeout int64) {
	r := &m.restart
	switch c := m.findChild(k, inc); {
	case r.stage != movingActors:
	case c == nil:
		r.confirmations = append(r.confirmations, lease.Held{Key: k, Inc: inc})
	case c.actor:
		if c.phase != stopping {
			c.moving, c.withheld = true, true
		}
		// Leave time to kill it, because the restart fails if it still runs at failAt.
		left := max(0, r.failAt-m.now-min(r.actorTimeout/10, 1e9))
		if timeout < 0 || timeout > left {
			timeout = left
		}
		m.requestStop(k, c, timeout)
	}
}

// cancelRunsIfLate stops the runs that have not finished by cancelRunsAt. Their exits are not withheld,
// because the leader waits for them.
func (m *Machine) cancelRunsIfLate() {
	r := &m.restart
	if m.now < r.cancelRunsAt {
		m.wakeBy(r.cancelRunsAt)
		return
	}
	r.cancelRunsAt = never
	for _, k := range m.sortedKeys() {
		c := m.children[k]
		if !c.run {
			continue
		}
		timeout := r.actorTimeout / 5 // the kill precedes stopAt
		if c.shutdownTimeout >= 0 {
			timeout = min(timeout, c.shutdownTimeout)
		}
		m.requestStop(k, c, timeout)
	}
}

// stopActorsIfLate stops all remaining actors if the leader has not moved or stopped them by stopAt.
func (m *Machine) stopActorsIfLate() {
	r := &m.restart
	if m.now < r.stopAt {
		m.wakeBy(r.stopAt)
		return
	}
	r.stopAt = never
	for _, k := range m.sortedKeys() {
		c := m.children[k]
		m.stopActor(k, c.inc, c.shutdownTimeout)
	}
}

// recordActorExit confirms the exit of an actor during a restart. It returns true if it withholds
// the report of the exit, which the caller must then not queue.
func (m *Machine) recordActorExit(c *child, exit fsm.Report) bool {
	r := &m.restart
	if r.stage != movingActors {
		return false
	}
	r.confirmations = append(r.confirmations, lease.Held{Key: exit.Key, Inc: exit.Inc})
	if c.run {
		r.stopAt = max(r.stopAt, m.now+(r.failAt-m.now)/2)
	}
	if c.withheld && c.moving {
		r.withheldExits = append(r.withheldExits, exit)
	}
	return c.withheld && c.moving
}

// reportWithheldExits reports the withheld exits. Actors stop in reverse start order, and the cluster starts
// them in the order of their reports.
func (m *Machine) reportWithheldExits() {
	for _, exit := range slices.Backward(m.restart.withheldExits) {
		m.queueReport(exit)
	}
	m.restart.withheldExits = nil
}

// describeActors names the remaining actors.
func (m *Machine) describeActors() string {
	keys := slices.DeleteFunc(m.sortedKeys(), func(k sup.Key) bool { return !m.children[k].actor })
	if len(keys) == 1 {
		return "actor " + keys[0].String()
	}
	return fmt.Sprintf("actor %s and %d more", keys[0], len(keys)-1)
}
