//go:build linux

package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/boottime"
	"github.com/supnode/supnode/node/agent/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/agent/guardian/internal/logstore"
	"github.com/supnode/supnode/node/agent/guardian/internal/mark"
	"github.com/supnode/supnode/node/agent/guardian/internal/runrecord"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

func (c *Config) complete() error {
	if !entered.Load() {
		return errors.New("main must call guardian.RunIfGuardian before anything else")
	}
	if c.NodeID == "" || c.DataDir == "" || c.Lock == nil {
		return errors.New("guardian: NodeID, DataDir and Lock are required")
	}
	c.ping = cmp.Or(c.ping, pingInterval)
	c.Isolation = cmp.Or(c.Isolation, Group)
	c.Executable = cmp.Or(c.Executable, "/proc/self/exe")
	c.Logger = cmp.Or(c.Logger, hclog.NewNullLogger())
	if c.Logs == nil {
		c.Logs = logstore.NewLogs(filepath.Join(c.DataDir, "logs"), logstore.LogConfig{}, c.Logger)
	}
	return errors.Join(c.Allow.Check(), c.DenyEnv.Check(), c.Isolation.check())
}

// id identifies an incarnation.
type id struct {
	key sup.Key
	inc sup.Incarnation
}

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

	wake     chan struct{}
	done     chan struct{} // closed when the event loop exits
	quit     chan struct{} // closed before done: preparations may be dropped
	work     sync.WaitGroup
	probes   atomic.Int64  // number of running probes
	scanLock chan struct{} // see identifySockets
	pending  atomic.Int64  // see background

	// The readers of reports and of output hold these for each read, so that Freeze can stop them.
	reportGate, outputGate sync.RWMutex
	networkGate            sync.RWMutex // the same for the setup of private networks

	mu         sync.Mutex
	session    sup.Session   // guarded by mu, as all below
	deadline   agent.Instant // of the session's lease
	fence      int64         // the fence budget in ns
	fenced     agent.Instant // when the session ended, or 0
	lapsed     sup.Session   // expired session to report to the sink, if any
	alarmAt    agent.Instant // next check of the second fence, or 0
	overdue    bool          // the first step of the second fence is done
	leaving    bool          // see BeginLeave
	closing    bool
	saved      bool               // Save has been called, and the runner is still frozen
	preflights int                // Startable calls in progress
	leased     context.Context    // ends with the session
	unlease    context.CancelFunc // cancels leased
	tasks      map[id]*task       // bounded by wire.MaxCommands
	byPID      map[int]*task      // running tasks
	byMark     map[mark.Command]*task
	fresh      []*task   // new tasks for the event loop
	touched    []*task   // tasks with requests for the event loop
	guardian   *guardian // nil during a restart; written only by the event loop

	loop loop // owned by the event loop
}

// Start starts a guardian and returns its runner. sink is called from a single goroutine, must not
// block, and is not called after Close returns.
func Start(c Config, sink func(agent.Event)) (*Runner, error) {
	if err := c.complete(); err != nil {
		return nil, err
	}
	timer, err := boottime.NewTimer()
	if err != nil {
		return nil, err
	}
	a, err := boottime.NewAlarm()
	if err != nil {
		unix.Close(timer)
		return nil, err
	}
	n, err := writeRunRecord(c.DataDir, c.NodeID)
	if err != nil {
		c.Logger.Warn("cannot write run record; child sockets and cleanup after a data directory wipe are disabled", "error", err)
	}
	groups := cgroup.Open(c.Cgroup, c.NodeID, c.Logger)
	g, err := launch(c, timer, groups, n)
	if err != nil {
		unix.Close(timer)
		a.Stop()
		groups.Close()
		n.Remove()
		return nil, err
	}
	r := newRunner(c, sink, timer, a, groups, n)
	r.follow(g)
	r.begin()
	return r, nil
}

func newRunner(c Config, sink func(agent.Event), timer int, a *boottime.Alarm, groups *cgroup.Tree, n *runrecord.Record) *Runner {
	r := &Runner{
		config:     c,
		sink:       sink,
		logs:       c.Logs,
		cgroups:    groups,
		confine:    groups.ForCommand,
		timer:      timer,
		alarm:      a,
		record:     n,
		oomCounter: oomCounter{vmstat: "/proc/vmstat"},
		wake:       make(chan struct{}, 1),
		done:       make(chan struct{}),
		quit:       make(chan struct{}),
		tasks:      map[id]*task{},
		byPID:      map[int]*task{},
		byMark:     map[mark.Command]*task{},
		scanLock:   make(chan struct{}, 1),
	}
	r.leased, r.unlease = context.WithCancel(context.Background())
	r.loop.make()
	return r
}

// begin starts the event loop and the second fence.
func (r *Runner) begin() {
	r.work.Go(r.watchFence)
	go r.run()
}

// Spawn starts an incarnation and reports Started or Ended to the sink. Duplicates are ignored.
func (r *Runner) Spawn(s agent.Spawn) {
	c := newTask(s)
	r.mu.Lock()
	defer r.mu.Unlock()
	name := id{s.Key, s.Inc}
	if r.closing || r.tasks[name] != nil {
		return
	}
	if len(r.tasks) >= wire.MaxCommands {
		c.refusal = fmt.Sprintf("node has reached its limit of %d commands; add more nodes", wire.MaxCommands)
	} else if err := r.assignPort(c); err != nil {
		c.refusal = err.Error()
	} else {
		r.tasks[name] = c
	}
	r.fresh = append(r.fresh, c)
	r.wakeLoop()
}

// Stop sends the stop signal and kills the command after the timeout (S14). If it is called twice,
// the earlier deadline applies.
func (r *Runner) Stop(s agent.Stop) {
	now := boottime.Now()
	r.touch(id{s.Key, s.Inc}, func(c *task) { r.scheduleStop(c, now, s.Timeout) })
}

// never is a deadline that does not expire.
const never agent.Instant = 1<<63 - 1

// Kill kills an incarnation at once.
func (r *Runner) Kill(k agent.Kill) {
	r.touch(id{k.Key, k.Inc}, func(c *task) { c.kill = killRequested })
}

// maxSignals bounds the signals that wait to be sent to a command.
const maxSignals = 64

// Signal sends a signal to an incarnation's main process. A resulting exit is treated like any
// unrequested exit. It returns false if the process is not running or too many signals are pending.
func (r *Runner) Signal(k sup.Key, inc sup.Incarnation, s unix.Signal) (sent bool) {
	r.touch(id{k, inc}, func(c *task) {
		if sent = c.pid != 0 && c.cleared == nil && len(c.signals) < maxSignals && !r.saved; sent {
			c.signals = append(c.signals, s)
		}
	})
	return sent
}

// findTask returns the task of an incarnation, or nil.
func (r *Runner) findTask(k sup.Key, inc sup.Incarnation) *task {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tasks[id{k, inc}]
}

// allTasks returns the tasks in no particular order.
func (r *Runner) allTasks() []*task {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.tasks))
}

// touch updates a task under the lock, if it exists, and queues it for the event loop.
func (r *Runner) touch(name id, note func(*task)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.tasks[name]
	if c == nil {
		return
	}
	note(c)
	if !c.touched {
		c.touched = true
		r.touched = append(r.touched, c)
	}
	r.wakeLoop()
}

// wakeLoop wakes the event loop.
func (r *Runner) wakeLoop() {
	poll.Notify(r.wake)
}

// Close kills all commands and waits for the guardian to exit, which releases its copies of the
// listener and the lock.
func (r *Runner) Close() {
	r.mu.Lock()
	if !r.closing {
		r.closing = true
		r.endSession()
		r.wakeLoop()
	}
	r.mu.Unlock()
	<-r.done
}

var _ agent.Runner = (*Runner)(nil)

// Health returns the runner's current status.
func (r *Runner) Health() Health {
	r.mu.Lock()
	defer r.mu.Unlock()
	return Health{Alive: r.guardian != nil, Fenced: r.fenced != 0, Commands: len(r.tasks)}
}
