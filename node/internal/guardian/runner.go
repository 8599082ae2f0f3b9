//go:build linux

package guardian

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/internal/guardian/internal/logstore"
	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	"github.com/supnode/supnode/node/internal/guardian/internal/runrecord"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
)

// Runner runs commands under a guardian. It implements [agent.Runner].
//
// Most methods record a request and return without waiting. Lease and Fence update the guardian's
// timer synchronously.
type Runner struct {
	config     Config
	sink       func(agent.Event)
	logs       *logstore.Logs
	cgroups    *cgroup.Tree
	confine    func(*sup.Limits, sup.Incarnation) (*cgroup.Group, error)
	timer      int // shared with the guardian
	alarm      *boottime.Alarm
	record     *runrecord.Record // nil = it could not be written
	oomCounter oomCounter
	failedRuns failedRuns
	startWaits startWaits
	inherited  sync.Map // user IDs by the directory of a volume's copy; see inheritOnce

	wake           chan struct{}
	done           chan struct{} // closed when the event loop exits
	quit           chan struct{} // closed before done, so that background work stops waiting for the loop
	work           sync.WaitGroup
	runningProbes  atomic.Int64  // number of running probes
	scanLock       chan struct{} // see identifySockets
	backgroundJobs atomic.Int64  // see background

	// The readers of reports and of output hold these for each read, so that Freeze can stop them.
	reportGate, outputGate sync.RWMutex
	networkGate            sync.RWMutex // the same for the setup of private networks

	mu           sync.Mutex
	session      sup.Session   // guarded by mu, as all below
	deadline     agent.Instant // of the session's lease
	fenceBudget  int64         // how long after the deadline all commands must be dead, in ns
	fencedAt     agent.Instant // when the session ended, or 0
	lapsed       sup.Session   // expired session to report to the sink, if any
	alarmAt      agent.Instant // next check of the second fence, or 0
	groupsKilled bool          // the first step of the second fence is done
	nodeLeaving  bool          // see BeginLeave
	closing      bool
	saved        bool               // Save has been called, and the runner is still frozen
	preflights   int                // Startable calls in progress
	leased       context.Context    // ends with the session
	cancelLeased context.CancelFunc // cancels leased
	tasks        map[id]*task       // bounded by wire.MaxCommands
	byPID        map[int]*task      // running tasks
	byMark       map[mark.Command]*task
	keptGuests   map[int]bool // the PIDs of the guests of keep commands
	unprepared   []*task      // new tasks for the event loop
	touched      []*task      // tasks with requests for the event loop
	guardian     *guardian    // nil while it is being replaced; only the event loop writes it

	loop loop // owned by the event loop
}

// loop holds the state that only the event loop uses.
type loop struct {
	// Everything that the guardian runs has a number from nextNumber, and so has each client of Attach.
	lastNumber uint64
	sentTasks  map[uint64]*task // the tasks in phaseSent and phaseRunning
	probes     map[uint64]*probe
	guests     map[uint64]*guest
	attached   map[uint64]func() // detaches a client of Attach
	strays     map[uint64]*task  // the killed probes and guests of a crashed process; a guest has no task

	prepared         chan preparedTask
	queue            []*task     // prepared tasks waiting to be sent
	calls            chan func() // see inLoop
	freezing         bool        // no commands or probes are started
	pause            *pause      // nil unless commands are paused for a backup
	lastProbeWarning time.Time   // when postponed probes were last logged

	// These describe the current guardian.
	sentSession     sup.Session // the session that it knows
	lastHeard       time.Time   // the time of its last message
	lastPing        time.Time
	missedPings     int         // consecutive pings without an answer
	guardianExiting bool        // it was told to exit
	closeTimer      *time.Timer // fires if it has not done so in time

	// These replace a guardian that has died.
	swept             chan struct{} // signals that its descendants are dead
	relaunch          *time.Timer   // fires when the next one is to be started
	launched          chan launchResult
	relaunches        int  // attempts since a guardian last ran for relaunchResetAfter
	replacingGuardian bool // a result is pending on swept or launched
}

func (l *loop) nextNumber() uint64 {
	l.lastNumber++
	return l.lastNumber
}

type launchResult struct {
	guardian *guardian
	err      error
}

func (l *loop) init() {
	l.sentTasks = map[uint64]*task{}
	l.probes = map[uint64]*probe{}
	l.guests = map[uint64]*guest{}
	l.attached = map[uint64]func(){}
	l.prepared = make(chan preparedTask)
	l.launched = make(chan launchResult, 1)
	l.swept = make(chan struct{}, 1)
	l.calls = make(chan func())
	l.relaunch = stoppedTimer()
	l.closeTimer = stoppedTimer()
}

// A guest is a program that runs in the context of a task on behalf of a client. The event loop owns it.
type guest struct {
	number uint64 // ID in guardian messages
	pid    int    // on the host, once the guardian has reported it
	isKept bool   // its command outlasts the lease
	spawn  wire.Spawn
	cancel context.CancelCauseFunc
	done   chan struct{} // closed when the guardian has none of its processes
	status int
	err    error
}

// A pause keeps the commands that use certain volumes from running during a backup. The event loop owns
// it.
type pause struct {
	volumes []sup.Key
	tasks   []*task
	cancel  context.CancelCauseFunc
}

// covers reports whether a task has one of the volumes. p may be nil.
func (p *pause) covers(t *task) bool {
	return p != nil && slices.ContainsFunc(t.namedVolumes(), func(k sup.Key) bool { return slices.Contains(p.volumes, k) })
}
