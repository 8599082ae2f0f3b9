package agent

import (
	"cmp"
	"math"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// The bounds of a Machine.
const (
	maxChildren        = 1 << 18            // incarnations held at once, and spawns kept until the first grant
	maxMarks           = 2 * maxChildren    // keys whose highest incarnation is remembered (A5); older ones fall below the floor
	maxReports         = 2 * maxMarks       // reports not yet acknowledged
	maxPendingRenewals = 128                // renewals not yet answered
	maxInFlight        = 4 * lease.MaxBatch // reports sent and not acknowledged at a time
	never              = Instant(math.MaxInt64)
)

// stoppedLate is the reason for an Exit.
const stoppedLate = "children did not stop within the fence budget after the lease expired"

// Config describes the node and its persisted state.
type Config struct {
	Node      sup.NodeName
	ID        string // UUID of its state.db
	Instance  uint64 // see fsm.Register
	Addr      string // host:port of the node port
	Admin     string
	Voter     bool
	Tags      []fsm.Tag    // sorted by key
	Behaviors []string     // sorted
	Level     uint64       // highest feature level of this binary
	Settings  fsm.Settings // from the config file; the cluster's take precedence
	Lease     fsm.Lease    // last known cluster lease; zero means that of Settings
	Gen       uint64       // the highest generation remembered
	Crash     *sup.Crash   // crash of the previous process, if any (S46)
	Seed      uint64       // random nonce seed, different for each process
	Extension int64        // length of the lease for a restart in place, ns; 0 means 30 s
	Mutant    Mutant       // for the simulation's proof only; empty in production
}

// Machine is the agent of one process: it holds the lease of a node and decides what may run under it (A1–A5, A7, P3).
// It is pure: the same events at the same instants give the same actions.
type Machine struct {
	cfg Config
	now Instant
	gen uint64 // the highest generation seen

	session            sup.Session // zero if there is none; a lapsed session never returns (A4)
	lastSession        sup.Session // the newest session that this process has held
	deadline           Instant     // 0 = no grant of this session yet
	grantedUntil       Instant     // the deadline without any extension (U4)
	fenceBudget        int64       // F of the last grant
	stagger            int64       // of the last grant
	ttl, renewInterval int64       // of the last grant or welcome
	pendingRenewals    []renewal   // oldest first
	renewSeq           uint64
	renewAt            Instant

	stream       stream
	leaderTerm   leaderTerm
	foreignGen   uint64 // of the last session that this process held in another cluster
	registration registerAttempt
	randomState  uint64

	children     map[sup.Key]*child
	digest       fsm.SlotDigest  // of children
	phases       [phaseCount]int // children by phase
	fenced       int             // children of a lapsed session
	keepCommands int             // children that survive a lapse
	actors       int             // children that are not commands
	exitAt       Instant         // when the process exits if fenced children remain (A3)
	earlySpawns  []lease.Spawn   // spawns that arrived before the first grant
	marks        marks
	reports      reports

	restart    restart
	restartSeq uint64 // of the last step

	leave    leave
	finished bool

	actions       []Action
	wakeAt        Instant // the earliest instant at which something is due
	scheduledWake Instant // the time of the latest Wake

	settingsDiff        string // see Status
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
// The fence is checked first (A3). After Exit, Left or Rejected, Step does nothing.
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
		if m.handle(ev); m.finished {
			break
		}
	}
	if m.fenced > 0 && m.now >= m.exitAt && !m.finished {
		m.finish(Exit{Why: stoppedLate})
	}
	if !m.finished {
		m.runDueWork()
	}
	if !m.finished {
		m.advanceLeave()
	}
	if !m.finished && m.wakeAt != never && (m.wakeAt != m.scheduledWake || tick) {
		m.scheduledWake = m.wakeAt
		m.emit(Wake{At: m.wakeAt})
	}
	return m.actions
}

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
			m.lapse("the guardian's timer fired")
		}
	case GuardianLost:
		// Its children are placed again, as one uncounted event (A6): a new session frees all slots at once.
		m.endSession("the guardian was lost")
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

// finish emits the last action.
func (m *Machine) finish(a Action) {
	m.emit(a)
	m.finished = true
}

// observeGeneration records a generation. A newer one ends the session (A4).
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

func (m *Machine) remember() {
	m.emit(Remember{Gen: m.gen, Lease: fsm.Lease{TTL: m.ttl, H: m.renewInterval}})
}
