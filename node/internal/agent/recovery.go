package agent

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// LostInCrash is the exit detail of an incarnation that does not run after a crash of its node's process.
const LostInCrash = "its node crashed while it was starting or exiting"

// Record is what a machine writes ahead in case its process crashes. It must be stored before the actions
// of the step that changed it. It is small, and changes only with the session, the leader or an order. The
// commands are recorded by their runner, and the deadline by the guardian's timer.
type Record struct {
	Session                        sup.Session // the last one
	Continues                      bool        // the session is live, and the next process may renew it
	Floor                          sup.Incarnation
	Gen, ForeignGen, TermGen, Term uint64
	TTL, H, Fence                  int64
}

// Remains describes what the runner has found after a crash.
type Remains struct {
	Commands []Survivor
	Deadline Instant // no later than that of the guardian's timer
}

// Survivor is a command that may still run after a crash.
type Survivor struct {
	lease.Spawn
	Stopping bool // on an order of the leader
}

// Record returns the current record.
func (m *Machine) Record() Record {
	// During a restart in place, the timer may hold an extension that the next process could not give up.
	isRestarting := m.restart.stage != notRestarting && !m.restart.reportsCrash
	isLive := !m.session.IsZero() && !m.endedByCrash
	return Record{
		Session:   m.lastSession,
		Continues: isLive && !m.ranActors && !m.leave.active && !isRestarting,
		Floor:     m.marks.top,
		Gen:       m.gen, ForeignGen: m.foreignGen, TermGen: m.leaderTerm.gen, Term: m.leaderTerm.term,
		TTL: m.ttl, H: m.renewInterval, Fence: m.fenceBudget,
	}
}

// Recover returns the machine of a process whose predecessor has crashed, and the lease with which the runner
// of commands must begin. If the session cannot continue, it lapses in the first step, and only the keep
// commands are resumed (K3). The runner reports which commands are ready.
func Recover(cfg Config, r Record, remains Remains, now Instant) (*Machine, Lease) {
	m := New(cfg)
	if r.Session.IsZero() { // nothing can have started
		return m, Lease{}
	}
	m.session, m.lastSession, m.gen, m.foreignGen = r.Session, r.Session, max(m.gen, r.Gen), r.ForeignGen
	m.leaderTerm, m.ttl, m.renewInterval, m.fenceBudget = leaderTerm{r.TermGen, r.Term}, r.TTL, r.H, r.Fence
	m.renewSeq, m.restartSeq = uint64(now), uint64(now) // the clock exceeds every number of the previous process
	if !m.mutant(RecoveryWithoutFloor) {                // no incarnation that was started or stopped starts again (A5)
		m.marks.floor, m.marks.top, m.marks.lost = r.Floor, r.Floor, r.Floor
	}
	if m.mutant(RecoveryExtendsLease) && remains.Deadline > now {
		remains.Deadline = now + m.ttl
	}
	if r.Continues && remains.Deadline > now {
		m.deadline, m.grantedUntil = remains.Deadline, remains.Deadline
	} else {
		m.deadline, m.endedByCrash = now, true
	}
	for _, s := range remains.Commands {
		c := &child{inc: s.Inc, session: s.Session, shutdownTimeout: s.ShutdownTimeout, keep: s.Keep, readinessSeq: uint64(now)}
		if s.Stopping { // the order may have been a move that no leader has committed or will repeat (P3)
			c.phase, c.moving, c.killAt = stopping, true, never
		}
		m.addChild(s.Key, c)
	}
	return m, Lease{Session: m.session, Deadline: m.deadline, Fence: m.fenceBudget}
}

// reportCrash tells the cluster once that this process follows a crash. It uses the last step of a restart in
// place, because the cluster must likewise update the node's settings and fail its deliveries.
func (m *Machine) reportCrash() {
	if m.cfg.CrashReport == "" || m.crashReported || !m.hasLease() || m.restart.stage != notRestarting {
		return
	}
	m.restart = restart{stage: resuming, needsResume: true, reportsCrash: true}
	resumed := m.describeProcess()
	resumed.Crash = fsm.KeptText(m.cfg.CrashReport)
	m.beginStep(fsm.RestartStep{Resume: resumed})
}
