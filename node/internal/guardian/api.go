//go:build linux

package guardian

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/internal/guardian/internal/logstore"
	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	"github.com/supnode/supnode/node/internal/guardian/internal/runrecord"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

var _ agent.Runner = (*Runner)(nil)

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
	alarm, err := boottime.NewAlarm()
	if err != nil {
		unix.Close(timer)
		return nil, err
	}
	record, err := writeRunRecord(c.DataDir, c.NodeID)
	if err != nil {
		c.Logger.Warn("cannot write run record; child sockets and cleanup after a data directory wipe are disabled", "error", err)
	}
	groups := cgroup.Open(c.Cgroup, c.NodeID, c.Logger)
	g, err := launch(c, timer, groups, record)
	if err != nil {
		unix.Close(timer)
		alarm.Stop()
		groups.Close()
		record.Remove()
		return nil, err
	}
	r := newRunner(c, sink, timer, alarm, groups, record)
	r.adoptGuardian(g)
	r.begin()
	return r, nil
}

// complete validates a config and fills in its defaults.
func (c *Config) complete() error {
	if !guardianEnabled.Load() {
		return errors.New("main must call guardian.RunIfGuardian before anything else")
	}
	if c.NodeID == "" || c.DataDir == "" || c.Lock == nil {
		return errors.New("guardian: NodeID, DataDir and Lock are required")
	}
	c.survivorWait = cmp.Or(c.survivorWait, maxSurvivorWait)
	c.ping = cmp.Or(c.ping, pingInterval)
	c.Isolation = cmp.Or(c.Isolation, Group)
	c.Executable = cmp.Or(c.Executable, "/proc/self/exe")
	c.Logger = cmp.Or(c.Logger, hclog.NewNullLogger())
	if c.Logs == nil {
		c.Logs = logstore.NewLogs(filepath.Join(c.DataDir, "logs"), logstore.LogConfig{}, c.Logger)
	}
	return errors.Join(c.openAccounts(), c.Allow.Check(), c.DenyEnv.Check(), c.Isolation.check())
}

func newRunner(c Config, sink func(agent.Event), timer int, alarm *boottime.Alarm, groups *cgroup.Tree, record *runrecord.Record) *Runner {
	groups.SetReserve(int64(c.MemoryReserve))
	r := &Runner{
		config:     c,
		sink:       sink,
		logs:       c.Logs,
		cgroups:    groups,
		confine:    groups.ForCommand,
		timer:      timer,
		alarm:      alarm,
		record:     record,
		oomCounter: oomCounter{vmstat: "/proc/vmstat"},
		startWaits: startWaits{samples: map[*task]proc.Activity{}, added: make(chan struct{}, 1)},
		wake:       make(chan struct{}, 1),
		done:       make(chan struct{}),
		quit:       make(chan struct{}),
		tasks:      map[id]*task{},
		byPID:      map[int]*task{},
		byMark:     map[mark.Command]*task{},
		keptGuests: map[int]bool{},
		scanLock:   make(chan struct{}, 1),
	}
	if c.pool != nil {
		c.pool.ActiveApps = r.activeApps
		c.mounts.guardianKnows = func() bool {
			version := r.GuardianVersion()
			return version == 0 || version >= mountsSince // the next guardian is this program
		}
	}
	r.leased, r.cancelLeased = context.WithCancel(context.Background())
	r.loop.init()
	return r
}

// begin starts the event loop, the second fence, the cap on the commands' memory and the measurement of starts.
func (r *Runner) begin() {
	r.work.Go(func() { r.cgroups.KeepReserve(r.quit) })
	r.work.Go(r.watchFence)
	r.work.Go(r.watchStarts)
	r.work.Go(r.tendMounts)
	go r.run()
}

// Spawn starts an incarnation and reports Started or Ended to the sink. Duplicates are ignored.
func (r *Runner) Spawn(s agent.Spawn) {
	t := newTask(s)
	r.mu.Lock()
	defer r.mu.Unlock()
	name := id{s.Key, s.Inc}
	if r.closing || r.tasks[name] != nil {
		return
	}
	if len(r.tasks) >= wire.MaxCommands {
		t.refusal = fmt.Sprintf("node has reached its limit of %d commands; add more nodes", wire.MaxCommands)
	} else if err := r.assignPort(t); err != nil {
		t.refusal = err.Error()
	} else {
		r.tasks[name] = t
	}
	r.unprepared = append(r.unprepared, t) // the event loop also reports a refusal
	r.wakeLoop()
}

// Stop sends the stop signal and kills the command after the timeout (S14). If it is called twice,
// the earlier deadline applies.
func (r *Runner) Stop(s agent.Stop) {
	now := boottime.Now()
	r.touch(id{s.Key, s.Inc}, func(t *task) { r.scheduleStop(t, now, s.Timeout) })
}

// BeginLeave notes that the node is shutting down. Later stops get no extra time for open requests or
// WebSockets, because the node has planned its shutdown with the plain timeouts.
func (r *Runner) BeginLeave() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodeLeaving = true
}

// Kill kills an incarnation at once.
func (r *Runner) Kill(k agent.Kill) {
	r.touch(id{k.Key, k.Inc}, func(t *task) { t.kill.requested = killRequested })
}

// Signal sends a signal to an incarnation's main process. A resulting exit is treated like any
// unrequested exit. It returns false if the process is not running or too many signals are pending.
func (r *Runner) Signal(k sup.Key, inc sup.Incarnation, s unix.Signal) (sent bool) {
	r.touch(id{k, inc}, func(t *task) {
		if !t.exit.cleanedUp && !r.saved { // a signal that is queued after Save would be lost in the handover
			sent = t.process.queueSignal(s)
		}
	})
	return sent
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
