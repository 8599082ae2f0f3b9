package leader

import (
	"math"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// Limits on the entries and the queues of a leader.
const (
	// MaxInFlight is how many entries may be proposed and not yet applied. Further commands are
	// batched into the next entry.
	MaxInFlight = 4
	// MaxCommands bounds the commands of one entry.
	MaxCommands = 1024
	// MaxEntryBytes bounds one entry, by estimate; a single command may exceed it alone.
	MaxEntryBytes = 256 << 10
	// MaxPlacements bounds the placements of one entry.
	MaxPlacements = 4096
	// MaxRequests bounds the requests that wait to be proposed; more are answered busy.
	MaxRequests = 4096
	// MaxReports bounds the agents' reports that wait to be proposed; further reports are dropped,
	// and agents resend them.
	MaxReports = 65536
)

// never is later than any instant.
const never Instant = math.MaxInt64

// Config configures a Machine.
type Config struct {
	Name sup.NodeName
	Term uint64
	// Loopback identifies this server's loopback interface; see fsm.Register.
	Loopback uint64
	// Draw returns random numbers for the random selector (S29). If nil, zero is used.
	Draw func() uint64
	// HasSelector reports whether a custom selector is registered. If nil, none is.
	HasSelector func(name string) bool
	// Decrypt returns the current value of an encrypted secret, if this server has its key. It may
	// be nil.
	Decrypt func(*fsm.Secret) (value []byte, ok bool)
	// LackImage returns the nodes that would have to pull an image. It may be nil.
	LackImage func(sup.Image) []sup.NodeName
	// HasImage reports whether a node is known to have an image. Unlike LackImage, it makes no assumption about a
	// node that has yet to report. It may be nil.
	HasImage func(sup.NodeName, sup.Image) bool
	// MaxTTL is the largest lease TTL that the cluster may ever have used, in ns; 0 means the
	// current TTL. It determines how long a restored state is held, because leases granted after
	// the backup may have had a different TTL.
	MaxTTL int64
	// Renewals grants lease renewals concurrently with the machine. It may be nil.
	Renewals *Renewals
	// Most limits the children affected by one entry (F1); 0 means MaxPlacements. If set, it also
	// replaces the bound on concurrent activations by alarms.
	Most int
	// MinStagger, in ns, makes a small cluster behave like a large one in the simulation.
	MinStagger int64
	// OrderedShutdown makes the leader sequence the in-place stops of leaving nodes (P4). Without it,
	// and before cluster version 3, each node stops its remaining children concurrently.
	OrderedShutdown bool
	// Servers lists the voters. If set, placement after a cold start waits for them and for all
	// other known nodes (S59).
	Servers []sup.NodeName
	// ChecksStarts is set if the driver executes CheckStarts.
	ChecksStarts bool
	// Mutant disables one clause of the protocol in the simulation. It is empty in production.
	Mutant Mutant

	local bool // no other node can take over from this one, so its own session never times out
}

// Machine is the leader of one term. Its actions are a pure function of its events, their instants
// and the replicated state. It is not safe for concurrent use.
//
// Work that is due later is stored as an Instant in the component that does it, or as never.
// setTimer asks for a Tick at the earliest of them, so a new timer must be listed there.
type Machine struct {
	cfg Config

	// start is when the term's Establish entry was applied, and startClock is the cluster time at
	// that moment. Together they convert between the local clock and cluster time.
	start      Instant
	startClock int64
	// earliestTimeout is start plus downAfter. No session times out before it, because the previous
	// leader may have granted leases that this one knows nothing about (L3).
	earliestTimeout Instant

	// These fields are valid only during a step.
	now     Instant
	st      *fsm.State // the applied state, which the Machine only reads
	actions []Action   // the actions that the step will return

	started  bool    // the first step has begun
	resigned bool    // a Resign was emitted, so all further events are ignored
	timerAt  Instant // the time of the pending Wake, or never

	// streams has the open streams by ID, including those that have not sent a Hello.
	streams map[uint64]*stream
	// members has an entry for each node that this leader has seen in the state or welcomed.
	// Entries are never removed. An entry can lag behind the state; syncMember brings it up to
	// date.
	members map[sup.NodeName]*member
	// liveSessions counts the members that are live. It is the size of the cluster for load control,
	// because nodes that have gone cause no load.
	liveSessions int

	renewals     *Renewals       // the fast path, and the only mutable field that other goroutines use
	proposals    inflight        // entries that are proposed but not yet applied
	queues       queues          // commands that wait for an entry
	grants       grants          // renewals that wait for a confirmation to begin
	reads        []uint64        // IDs of the barriers, which wait for an entry proposed after them (R1)
	confirms     confirmations   // renewals and reads that wait for a round
	placer       placer          // slots that need a node, and unapplied placements
	moves        moves           // children that are moving off their nodes
	handover     handover        // the leadership transfer of a drained leader
	orders       orders          // spawns and stops that have not yet taken effect
	detector     failureDetector // when to check sessions and to retry probes
	gen          generation      // the wait after a restore or recovery
	ttlReduction ttlReduction    // the wait after the lease TTL was lowered
	parts        parts           // work that spans several entries
	scheduler    scheduler       // timers of schedules, alarms and durable messages

	disconnects  disconnects  // keep commands on nodes that are down, and their orphans
	shutdown     shutdown     // the stop order across leaving nodes
	cold         coldStart    // the wait for nodes after a full outage
	returns      returnWait   // the wait for nodes after other outages
	checks       moveChecks   // whether the targets of moves can start the commands
	unresponsive unresponsive // live nodes whose replicas do not count as serving

	// serverExtension is the request of a cluster's only server to extend its lease, or nil. It is
	// held here until all agents have extended theirs; see extendAgents.
	serverExtension *item
}

// New returns the machine for a term whose Establish entry was just applied to st.
func New(cfg Config, now Instant, st *fsm.State) *Machine {
	m := &Machine{
		cfg: cfg, start: now, startClock: st.Clock(), timerAt: never,
		streams: map[uint64]*stream{}, members: map[sup.NodeName]*member{},
		queues: newQueues(), grants: newGrants(), placer: newPlacer(), moves: newMoves(),
		orders: newOrders(), detector: newFailureDetector(),
	}
	if m.renewals = cfg.Renewals; m.renewals == nil {
		m.renewals = NewRenewals()
	}
	m.now, m.st = now, st
	m.cold = newColdStart(cfg, st)
	m.earliestTimeout = now + m.downAfter()
	if m.mutant(NoL3) {
		m.earliestTimeout = now
	}
	m.gen = generation{current: st.Gen(), since: now, welcomed: map[sup.NodeName]bool{}}
	m.ttlReduction = ttlReduction{retiring: st.Retiring(), ttl: st.Lease().TTL, since: now}
	for n := range st.Nodes() {
		m.syncMember(n)
	}
	m.confirms.lastEntry, m.confirms.lastActivity = now, now
	m.renewals.configure(&m.cfg)
	m.approveLiveSessions()
	m.shutdown.repeatAt = never
	m.holdMoves()
	m.startScheduler()
	m.placer.rescan = true
	m.placer.rescanAt = m.earliestTimeout
	m.st = nil
	return m
}

// downAfter returns how long after the arrival of a session's last granted renewal its children
// have certainly stopped, so that it may be declared down (L2). This is the lease TTL plus the time
// for fencing, with margins for timer delay and clock drift. See fsm.Lease.Wait.
func (m *Machine) downAfter() int64 {
	switch m.cfg.Mutant {
	case NoWait:
		return 2 * m.st.Lease().H
	case WaitOneShort:
		return m.st.WaitLease().TTL
	case SmallerWait:
		return m.st.Lease().Wait()
	}
	return m.st.WaitLease().Wait()
}

// StepAll handles events at the time now, and returns the resulting actions. Their commands are batched
// into one entry. st is this replica's applied state, which must include the entry of every Committed
// event so far. StepAll only reads it.
func (m *Machine) StepAll(evs []Event, now Instant, st *fsm.State) []Action {
	if m.resigned {
		return nil
	}
	m.now, m.st = now, st
	if !m.started {
		m.started = true
		m.probeAllNodes()
	}
	m.noteGeneration()
	m.noteTTLReduction()
	for _, ev := range evs {
		if m.handle(ev); m.resigned {
			return m.takeActions()
		}
	}
	m.runTimers()
	if !m.resigned {
		m.moveChildren()
		m.sendChecks()
		m.repeatShutdown()
		m.beginRound()
		m.answerReads()
		m.propose()
		m.sendOrders()
		m.setTimer()
	}
	return m.takeActions()
}

func (m *Machine) handle(ev Event) {
	switch ev := ev.(type) {
	case StreamUp:
		m.streams[ev.Stream] = &stream{id: ev.Stream, openedAt: m.now}
	case StreamDown:
		m.streamDown(ev.Stream)
	case Received:
		m.handleFrame(ev)
	case Asked:
		m.queueRequest(ev)
	case ReadAsked:
		m.queueRead(ev)
	case Confirmed:
		m.roundConfirmed(ev)
	case Committed:
		m.entryApplied(ev)
	case Failed:
		m.resign(Resign{Why: "proposal failed: " + ev.Why})
	case Probed:
		m.probeFinished(ev)
	case Selected:
		m.selectorAnswered(ev)
	case StartsChecked:
		m.startsChecked(ev)
	case CaughtUp:
		m.parts.caughtUp = max(m.parts.caughtUp, ev.Index)
	case TimeAgreed:
		m.scheduler.agreed = ev
	case Resigning:
		m.shutdown.resigning = true
	case Tick:
	}
}

// runTimers performs the work that is due.
func (m *Machine) runTimers() {
	if m.now >= m.timerAt {
		m.timerAt = never
	}
	m.declareDead()
	m.retryProbes()
	m.repeatOrders()
	m.scanDisconnects()
	m.retireTTL()
	m.releaseHold()
	m.runSchedules()
	m.activateOverdue()
	if m.now >= m.placer.rescanAt {
		m.placer.rescan, m.placer.rescanAt = true, never
	}
}

// setTimer asks for a Tick at the earliest timer.
func (m *Machine) setTimer() {
	at := min(m.grants.due(len(m.confirms.open)), m.tickAt(), m.detector.checkAt, m.detector.probeAt,
		m.orders.repeatAt, m.placer.rescanAt, m.moves.scanAt, m.disconnects.scanAt,
		m.shutdown.repeatAt, m.retireAt(), m.releaseAt(), m.scheduleWake())
	if at != never && at != m.timerAt {
		m.timerAt = at
		m.emit(Wake{At: at})
	}
}

func (m *Machine) emit(a Action) { m.actions = append(m.actions, a) }

func (m *Machine) takeActions() []Action {
	acts := m.actions
	m.actions, m.st = nil, nil
	return acts
}

// resign stops the state machine after a proposal with an unknown outcome. The next leader resolves
// it (L4).
func (m *Machine) resign(r Resign) {
	m.resigned = true
	m.emit(r)
}

// clusterTime returns the cluster time at the start of the term plus the time since then.
func (m *Machine) clusterTime() int64 { return m.startClock + m.now - m.start }

// instantOf converts a cluster time to the local clock.
func (m *Machine) instantOf(t int64) Instant { return m.start + t - m.startClock }

// Lease returns when the last lease that this leader granted to a node expires, or false if it
// granted none.
func (m *Machine) Lease(n sup.NodeName) (until Instant, ok bool) {
	v := m.members[n]
	if v == nil || !v.live || !v.granted {
		return 0, false
	}
	return v.leaseEnd, true
}

// NodeOf returns the node connected on a stream, or false before its Hello.
func (m *Machine) NodeOf(id uint64) (n sup.NodeName, ok bool) {
	s := m.streams[id]
	if s == nil || s.node == "" {
		return "", false
	}
	return s.node, true
}
