package agent

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// defaultExtension is the length of the lease that covers a restart in place.
const defaultExtension = 30e9

// Restart begins a restart in place (U1–U5). RestartProgress reports how far it is.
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
	notRestarting restartStage = iota
	announcing
	movingActors
	extending
	readyToExport
	retracting // the process is replaced or remains, and waits for an ordinary lease
	resuming
	awaitingServer // the only server restarts, so the node extends its lease
)

// restart is a restart in place under way.
type restart struct {
	stage        restartStage
	actorTimeout int64
	stopAt       Instant // when the remaining actors are stopped, whatever their order
	failAt       Instant // when the stage has taken too long
	failure      string
	// needsResume is set while the cluster may list a restart that Resume has yet to end.
	needsResume bool
	term        leaderTerm // of the server that is being covered

	step        *fsm.RestartStep // unanswered
	firstSentAt Instant          // s of A1: read before the step was first sent
	stream      uint64           // on which it was sent last
	sentAt      Instant

	withheldExits []fsm.Report // of actors that were stopped in place, withheld until all have stopped
	confirmations []lease.Held // in-place stops to confirm in this step
}

// active reports whether the process intends to replace itself, and so starts no actors.
func (r *restart) active() bool { return r.stage >= announcing && r.stage <= readyToExport }

func (m *Machine) extension() int64 { return cmp.Or(m.cfg.Extension, defaultExtension) }

// stepTimeout bounds the wait for the cluster's answer. It leaves most of an extension for the restart.
func (m *Machine) stepTimeout() int64 { return m.extension() / 3 }

func (m *Machine) beginRestart(ev Restart) {
	switch r := &m.restart; {
	case m.leave.active:
		m.emit(RestartProgress{Failure: "it is leaving the cluster"})
	case !m.hasLease():
		m.emit(RestartProgress{Failure: "it has no lease; see `supnode status`"})
	case r.active() || r.needsResume:
		m.emit(RestartProgress{Failure: "its previous restart has not finished"})
	case r.stage == awaitingServer && (r.step != nil || m.deadline > m.grantedUntil): // a refusal would end the extension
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

func (m *Machine) beginStep(c fsm.RestartStep) {
	m.restartSeq++
	c.Node, c.Session, c.Seq = m.cfg.Node, m.session, m.restartSeq
	r := &m.restart
	r.step, r.firstSentAt, r.stream = &c, m.now, 0
}

// extendForServerRestart extends the lease because the only server is about to restart (U4).
func (m *Machine) extendForServerRestart(s sup.Session) {
	r := &m.restart
	if s == m.session && m.hasLease() && !r.needsResume && r.failure == "" && (r.stage != awaitingServer || r.step == nil) {
		*r = restart{stage: awaitingServer, term: m.leaderTerm}
		m.beginStep(fsm.RestartStep{Extend: m.extension()})
	}
}

func (m *Machine) endServerExtension() {
	if r := &m.restart; r.stage == awaitingServer {
		r.stage, r.step = retracting, nil
	}
}

// handleStepReply handles the leader's answer to the latest step.
func (m *Machine) handleStepReply(a lease.RestartReply) {
	r := &m.restart
	c := r.step
	if c == nil || a.Session != c.Session || a.Seq != c.Seq && !m.mutant(ExtensionOfAnyStep) {
		return
	}
	r.step = nil
	switch {
	case c.Resume != nil:
		*r = restart{}
	case a.Refused != "":
		r.needsResume = false
		m.cancelRestart(a.Refused)
	case c.Announce != nil:
		r.stage, r.stopAt, r.failAt = movingActors, m.now+r.actorTimeout/2, m.now+r.actorTimeout
		m.emit(RestartProgress{})
	default:
		m.setDeadline(max(m.deadline, r.firstSentAt+c.Extend))
		if r.stage == extending {
			r.stage = readyToExport
			m.emit(RestartProgress{Ready: true})
		}
	}
}

// advanceRestart advances a restart, and sends its step once every H.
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

// sendStep follows the reports, so that a stopped actor can start elsewhere at once.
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

// retractExtension gives up an extension as soon as the node can spare it, and then ends the restart (U5). The
// order matters, because the leader stops honoring the extension when it applies Resume.
func (m *Machine) retractExtension() {
	r, c := &m.restart, &m.cfg
	if m.deadline > m.grantedUntil && !m.mutant(ExtensionNotRetracted) {
		if !m.stream.granted || m.grantedUntil-m.now < m.ttl/2 {
			return // a later grant is enough, or outlasts the extension
		}
		m.setDeadline(m.grantedUntil)
	}
	r.stage = resuming
	m.beginStep(fsm.RestartStep{Resume: &fsm.Resumed{Failure: r.failure, Admin: c.Admin, Tags: c.Tags, Behaviors: c.Behaviors, Level: c.Level}})
}

// stopActor stops an actor that could not be moved, and confirms that once it has exited (U3).
func (m *Machine) stopActor(k sup.Key, inc sup.Incarnation, timeout int64) {
	r := &m.restart
	switch c := m.children[k]; {
	case r.stage != movingActors:
	case c == nil || c.inc != inc:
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

// recordActorExit reports whether the exit of an actor is withheld.
func (m *Machine) recordActorExit(c *child, exit fsm.Report) bool {
	r := &m.restart
	if r.stage != movingActors {
		return false
	}
	r.confirmations = append(r.confirmations, lease.Held{Key: exit.Key, Inc: exit.Inc})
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
