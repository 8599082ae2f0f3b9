package agent

import (
	"cmp"
	"math"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// The bounds of a Machine.
const (
	maxChildren        = 1 << 18            // children on the node; also spawns before the first grant
	maxMarks           = 2 * maxChildren    // children that have a mark of their own
	maxReports         = 2 * maxMarks       // reports not yet acknowledged
	maxPendingRenewals = 128                // renewals not yet answered
	maxInFlight        = 4 * lease.MaxBatch // reports sent but not yet acknowledged
	never              = Instant(math.MaxInt64)
	endless            = never / 2 // the deadline of a local node; durations can be added to it
)

// The reasons for the lapse of a lease that has run out.
const (
	notRenewed = "the lease was not renewed in time"
	timerFired = "the guardian's timer fired"
)

// stoppedLate is the reason for an Exit.
const stoppedLate = "children did not stop within the fence budget after the lease expired"

// Config describes the node and its persisted state.
type Config struct {
	Node      sup.NodeName
	ID        string // UUID of its state.db
	Instance  uint64 // see fsm.Register
	Loopback  uint64 // see fsm.Register
	Addr      string // host:port of the node port
	Admin     string
	Voter     bool
	Tags      []fsm.Tag    // sorted by key
	Behaviors []string     // sorted
	Level     uint64       // highest feature level of this binary
	Settings  fsm.Settings // from the config file; the cluster's take precedence
	Lease     fsm.Lease    // last known cluster lease; zero means that of Settings
	Gen       uint64       // the highest generation remembered
	Crash     *sup.Crash   // how the previous process crashed, if it did (S46)
	Seed      uint64       // random nonce seed, different for each process
	Extension int64        // length of the lease for a restart in place, ns; 0 means 30 s
	Mutant    Mutant       // a rule that the simulation disables; empty in production

	// CrashReport describes the crash of the previous process for an event, if the node has a keeper.
	CrashReport string

	local bool // no other node can take over, so the lease has no deadline
}

// Machine is the state machine of one process's agent. It holds the node's lease and decides what
// may run under it. It is pure: the same events at the same instants give the same actions.
//
// All durations are in nanoseconds.
type Machine struct {
	cfg Config
	// now is the time of the current step. It never decreases.
	now Instant
	// gen is the highest cluster generation that the node has seen. It never decreases, and the
	// current session is never of an older generation.
	gen uint64

	// session is the node's current session, or zero if it has none. A session that has lapsed
	// never becomes current again (A4).
	session sup.Session
	// lastSession is the newest session that this process has held. It equals session until that
	// lapses, and then serves to recognize a leader with an outdated state.
	lastSession sup.Session
	// deadline is the end of the lease. Children start only before it, and the session lapses
	// when it is reached. It is zero without a session and before the session's first grant.
	// Within a session it only increases, except when an extension is given up.
	deadline Instant
	// grantedUntil is the end of the lease according to ordinary grants alone. The deadline is
	// later only while an extension for a restart in place is in effect (U4).
	grantedUntil Instant
	// fenceBudget is the time after the deadline within which fenced children must have exited.
	// Like stagger, it comes from the latest grant.
	fenceBudget int64
	// stagger lengthens and spreads the agent's retries in a large cluster, and is zero in a small
	// one. It never changes the deadline (L7).
	stagger int64
	// ttl and renewInterval are the cluster's lease settings, from the latest grant or Welcome.
	ttl, renewInterval int64
	// pendingRenewals are the unanswered renewals of this session, oldest first. A grant counts
	// only if its renewal is listed here, and removes it, so that no grant counts twice (A1).
	pendingRenewals []renewal
	renewSeq        uint64  // the number of the latest renewal
	renewAt         Instant // when the next renewal is due

	stream     stream
	leaderTerm leaderTerm
	// foreignGen is the generation of the last session that this process held in another cluster,
	// before it followed a recovery into this one. It is zero if the cluster has never changed.
	foreignGen   uint64
	registration registerAttempt
	randomState  uint64 // the state of nextRandom

	// children has an entry for each incarnation from its Spawn action until its Ended event, so
	// at most one incarnation of a child runs here. Only addChild and removeChild change the map,
	// because the digest and the counts below must match it.
	children     map[sup.Key]*child
	digest       fsm.SlotDigest  // a hash of the keys and incarnations of all children
	phases       [phaseCount]int // the number of children in each phase
	fenced       int             // the number of children that a lapse has killed but that have not exited
	keepCommands int             // the number of children that survive a lapse
	actors       int             // the number of children that run in this process
	// exitAt is when the process exits because a fenced child still runs (A3). It is meaningful
	// only while fenced is positive, and is never once the fence is verified.
	exitAt Instant
	// earlySpawns are the spawn orders that arrived before the session's first grant, which
	// starts them. It is empty whenever deadline is set.
	earlySpawns []lease.Spawn
	// marks and reports belong to the session. The next session begins without them, unless it
	// resumes keep commands (K4).
	marks   marks
	reports reports

	ranActors     bool // a crash of this process must end its session (S46)
	endedByCrash  bool // a crash has ended the last session, and the next Register must give its cause
	crashReported bool // the cluster has Config.CrashReport

	restart    restart
	restartSeq uint64 // the number of the latest RestartStep

	leave leave
	// finished is set by Exit, Left and Rejected. The machine then ignores all events.
	finished bool

	// actions and wakeAt are the results of the current step, and each step begins them afresh.
	// Everything that waits for a time must therefore call wakeBy in every step.
	actions []Action
	wakeAt  Instant // the earliest time at which more work is due, or never
	// scheduledWake is the time in the latest Wake action, to which the driver's timer is set.
	scheduledWake Instant

	// The remaining fields only feed Status, which describes them. No decision depends on them.
	settingsDiff        string
	lapses              uint64
	lapseReason         string
	discardReason       string
	awaitsOtherInstance bool
	refusedSpawns       uint64
	minLeft             int64
}

// New returns a machine with no session and no children.
func New(cfg Config) *Machine {
	l := cmp.Or(cfg.Lease, cfg.Settings.Lease())
	return &Machine{
		cfg: cfg, gen: cfg.Gen, randomState: cfg.Seed,
		ttl: l.TTL, renewInterval: l.H, fenceBudget: l.Fence(),
		children: map[sup.Key]*child{}, marks: newMarks(), reports: newReports(),
		minLeft: never,
	}
}

// Step handles one event and returns the actions to perform. now must be read just before the call.
// If the lease has expired, Step fences the children before it looks at the event (A3). After Exit,
// Left or Rejected, Step does nothing.
func (m *Machine) Step(ev Event, now Instant) []Action {
	return m.StepAll([]Event{ev}, now)
}

// StepAll is like Step for several events, whose reports are batched.
func (m *Machine) StepAll(evs []Event, now Instant) []Action {
	if m.finished {
		return nil
	}
	m.now, m.actions, m.wakeAt = max(m.now, now), nil, never
	tick := slices.ContainsFunc(evs, func(ev Event) bool { _, tick := ev.(Tick); return tick })
	if tick || !m.mutant(FenceNotFirst) {
		m.lapseIfExpired()
	}
	for _, ev := range evs {
		m.handle(ev)
		if m.finished {
			break
		}
	}
	if m.isExitDue(m.now) && !m.finished {
		m.finish(Exit{Why: stoppedLate})
	}
	if !m.finished {
		m.runDueWork()
	}
	if !m.finished {
		m.advanceLeave()
	}
	timerIsStale := m.wakeAt != m.scheduledWake || tick // a Tick has used up the timer
	if !m.finished && m.wakeAt != never && timerIsStale {
		m.scheduledWake = m.wakeAt
		m.emit(Wake{At: m.wakeAt})
	}
	return m.actions
}

// isExitDue reports whether a fenced child has used up its time to exit (A3).
func (m *Machine) isExitDue(now Instant) bool { return m.fenced > 0 && now >= m.exitAt }

func (m *Machine) handle(ev Event) {
	switch ev := ev.(type) {
	case StreamUp:
		m.streamUp(ev.Stream)
	case StreamDown:
		m.streamDown(ev.Stream)
	case Received:
		m.handleFrame(ev.Stream, ev.Frame)
	case Started:
		m.handleStarted(ev)
	case Ended:
		m.handleEnded(ev)
	case Hanging:
		m.handleHanging(ev)
	case Rechecked:
		m.handleRechecked(ev)
	case GuardianLapsed:
		if ev.Session.IsZero() || ev.Session == m.session {
			m.lapse(timerFired)
		}
	case GuardianLost:
		// The commands died with the guardian. A new session frees all of their slots at once, so
		// that their restarts do not count as crashes (A6).
		m.endSession("the guardian was lost")
	case FenceVerified:
		m.exitAt = never
	case ClusterChanged:
		m.foreignGen, m.leaderTerm = m.lastSession.Gen, leaderTerm{}
	case Restart:
		m.beginRestart(ev)
	case CancelRestart:
		m.cancelRestart(ev.Why)
	case Leave:
		m.beginLeave(ev.By)
	case Tick:
	}
}

// runDueWork performs the work that is due and computes the next wake-up time.
func (m *Machine) runDueWork() {
	m.reportCrash()
	m.advanceRestart()
	if m.deadline != 0 && !m.mutant(NoSelfFence) {
		m.wakeBy(m.deadline)
	}
	if m.fenced > 0 {
		m.wakeBy(m.exitAt)
	}
	m.register()
	m.renew()
	m.sendReports()
	m.sendStep()
	m.sendChildList()
	m.checkStream()
}

// wakeBy schedules a Tick no later than at.
func (m *Machine) wakeBy(at Instant) { m.wakeAt = min(m.wakeAt, at) }

func (m *Machine) emit(a Action) { m.actions = append(m.actions, a) }

// finish emits the machine's final action.
func (m *Machine) finish(a Action) {
	m.emit(a)
	m.finished = true
}

// observeGeneration records a generation that the leader has named. A newer one means that the
// cluster was restored and no longer knows the session, which therefore ends (A4).
func (m *Machine) observeGeneration(gen uint64) {
	if gen <= m.gen {
		return
	}
	if m.session.Gen < gen {
		m.endSession("the cluster has a newer generation")
	}
	m.gen = gen
	m.remember()
}

// adoptLeaseSettings adopts the cluster's lease settings.
func (m *Machine) adoptLeaseSettings(ttl, h int64) {
	if ttl != m.ttl || h != m.renewInterval {
		m.ttl, m.renewInterval = ttl, h
		m.remember()
	}
}

// remember has the generation and the lease settings saved for the node's next process.
func (m *Machine) remember() {
	m.emit(Remember{Gen: m.gen, Lease: fsm.Lease{TTL: m.ttl, H: m.renewInterval}})
}
