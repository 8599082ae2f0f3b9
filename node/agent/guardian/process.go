//go:build linux

package guardian

import (
	"context"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/boottime"
	"github.com/supnode/supnode/node/agent/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/agent/guardian/internal/mark"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// task is the runner's record of an incarnation, from Spawn until its exit is reported.
type task struct {
	spawn    agent.Spawn
	refusal  string // why the spawn is rejected, if it is
	assigned int    // the port that the node chose, or 0

	portLock chan struct{} // guards ports
	ports    map[int]*portCache

	proxyHeader proxyHeaderUse
	webSockets  webSockets

	// Guarded by Runner.mu.
	touched  bool          // is among Runner.touched
	stop     bool          // Stop was called
	stopIn   int64         // stop timeout in ns, or -1 for none
	stopBy   agent.Instant // stop deadline
	kill     string        // exit detail, set once a kill is requested
	tooSlow  bool          // init_timeout has expired
	handed   bool          // the guardian was told to start it
	pid      int           // main process, or 0 before the start
	probePID int           // running probe, or 0
	cleared  *string       // set after cleanup: the resource limit it hit, if any
	tail     *outputTail   // last output, set with cleared
	signals  []unix.Signal // signals waiting to be sent
	mark     mark.Command
	conns    int           // open connections from Dial
	routed   bool          // see ExtendDrain
	drainBy  agent.Instant // until when they delay the stop signal
	escaped  bool          // a process was seen outside the cgroup that enforces its limits
	probed   []probed      // probes that have ended
	isReady  bool          // READY=1 arrived or ready.after elapsed

	requests   int           // the part of conns that belongs to routes
	requestsBy agent.Instant // until when they delay the stop signal

	// Owned by the runner's goroutine.
	phase       phase
	number      uint64     // ID in messages to the guardian
	ready       wire.Spawn // spawn request; only Path and Dir remain once sent
	output      *output
	slow        *time.Timer   // fires at init_timeout
	slowAt      agent.Instant // when that is, or 0
	reportTimer *time.Timer   // fires when a slow start is due to be reported
	reported    time.Duration // the run time at the last such report
	late        *time.Timer   // fires at the next step of a stop
	program     Program
	bundles     *taskBundles       // nil = it has none
	cgroup      *cgroup.Group      // nil unless it has limits or named volumes
	status      syscall.WaitStatus // set in phase clearing
	fenced      bool               // set in phase clearing
	began       time.Time          // when it was started
	killed      uint64             // the host's OOM kill count before the start
	ran         time.Duration      // total run time
	left        bool               // descendants outlived the main process
	probeSpawn  wire.Spawn         // its liveness probe, if that is a command
	readiness   *readiness         // nil if there is no readiness check
	childSocket *childSocket       // nil = it has none
	network     *privateNetwork    // nil unless it is a private container that was started
	files       string             // directory of its files, if any
	schedule    *probeSchedule     // nil unless probes are active
	probeTimer  *time.Timer        // fires when the schedule needs attention
	recheck     *recheck           // nil unless ready.recheck is active
	unready     atomic.Bool        // the verdict of recheck, for other goroutines
	entering    atomic.Int32       // programs that are about to be forked into its container
	hung        string             // exit detail if it was killed as unhealthy
	hungCause   string             // hung without the output of probes; empty after a restart in place
	asked       bool               // a stop is in progress
	notify      notifyState
	podmanBy    agent.Instant // see awaitPodman
	suspended   bool          // it was sent a signal that may have stopped it
	signalled   bool          // the stop signal was sent
	forced      string        // exit detail, set once SIGKILL is sent
}

func newTask(s agent.Spawn) *task {
	c := &task{spawn: s, portLock: make(chan struct{}, 1)}
	c.webSockets.open, c.webSockets.close = context.WithCancel(context.Background())
	return c
}

func (c *task) id() id { return id{c.spawn.Key, c.spawn.Inc} }

type phase uint8

const (
	preparation phase = iota // the command is being resolved
	waiting                  // for a guardian
	sent                     // to the guardian, which has not answered
	runs
	clearing // processes are dead; cgroup and output are being collected
	over
)

func (c *task) ended(reason sup.ExitReason, detail string) agent.Ended {
	return agent.Ended{Key: c.spawn.Key, Inc: c.spawn.Inc, Reason: reason, Detail: detail}
}

// because adds the cause to an exit. It must not quote the output of a program.
func because(cause string, e agent.Ended) agent.Ended {
	e.Cause = cause
	return e
}

// killedBy returns the exit of a command that the node has killed for the given reason.
func (c *task) killedBy(why string) agent.Ended {
	if why == killRequested { // the cluster knows why it asked
		return c.ended(sup.ExitKilled, why)
	}
	return because(why, c.ended(sup.ExitKilled, why))
}

func (c *task) initFailed(detail string) agent.Ended {
	e := c.ended(sup.ExitError, detail)
	e.InitFailed, e.Unfit = true, c.phase < runs
	return e
}

// startFailure explains why the guardian could not start a command or probe.
func startFailure(s wire.Started, of wire.Spawn) string {
	if s.Setup != "" {
		return fmt.Sprintf("%s cannot be started: %s", of.Path, s.Setup)
	}
	return cannotStart(syscall.Errno(s.Errno), of.Path, of.Dir)
}

// leaseOver is the exit detail of a command killed by lease expiry.
const leaseOver = "node lease expired"

// exited converts a wait status to an exit event.
func (c *task) exited(status syscall.WaitStatus, fenced bool) agent.Ended {
	forced, killed := c.forced, status.Signaled() && status.Signal() == syscall.SIGKILL
	switch {
	case c.hung != "" && killed, c.notify.aborted:
		return because(c.hungCause, c.ended(sup.ExitError, c.hung))
	case c.hung != "": // the probe failed because the command had exited
		forced = ""
	case forced == "" && fenced && killed:
		forced = leaseOver
	}
	reason := reasonOf(status, c.asked, forced != "", c.program.NormalExit)
	detail := detailOf(status, reason, forced)
	if reason == sup.ExitKilled {
		return c.killedBy(detail)
	}
	e := because(detail, c.ended(reason, detail))
	if c.cleared != nil && *c.cleared != "" && reason == sup.ExitError {
		e.Cause, e.Detail = *c.cleared, *c.cleared+" ("+detail+")"
	}
	e.ExitStatus = shellStatus(status)
	return e
}

// shortRun is the run time below which a successful exit suggests a misconfiguration.
const shortRun = 2 * time.Second

// hint explains an exit with status 0 that was probably unintended, or returns "".
func (c *task) hint() string {
	switch {
	case c.left:
		return sup.HintDaemonized
	case c.spawn.MayEnd || c.ran >= shortRun || len(c.program.NormalExit) > 0:
		return ""
	case c.program.StdinOpen:
		return sup.HintExitedImmediately
	}
	return sup.HintExitedImmediately + sup.HintStdin
}

// applyRequests acts on the requests recorded by touch.
func (r *Runner) applyRequests(c *task) {
	r.mu.Lock()
	c.touched = false
	stop, stopIn, kill, tooSlow, cleared, isReady := c.stop, c.stopIn, c.kill, c.tooSlow, c.cleared, c.isReady
	signals := c.signals
	c.signals = nil
	r.mu.Unlock()
	if kill == "" && stop && stopIn == 0 {
		kill = killedAtOnce
		if c.spawn.ShutdownTimeout == 0 {
			kill += ", as its shutdown_timeout is 0s"
		}
	}
	switch c.phase {
	case preparation, waiting: // nothing runs yet
		if kill != "" {
			r.finish(c, c.killedBy(kill))
		} else if stop {
			r.finish(c, c.ended(sup.ExitShutdown, "stopped before it was started"))
		} else if tooSlow {
			cause := "was not started within " + time.Duration(c.spawn.InitTimeout).String()
			r.finish(c, because(cause, c.initFailed(cause+" (init_timeout): a file system or the guardian is not responding")))
		}
	case sent:
		if tooSlow {
			r.killIfHung(c)
		}
	case clearing:
		if a := c.output.client; a != nil && (stop || kill != "") { // it may have stopped reading
			a.detach()
		}
		if cleared != nil {
			r.exit(c, c.status, c.fenced)
		}
	case runs:
		for _, s := range signals {
			r.signal(c, s, true)
			c.suspended = c.suspended || suspends(s)
		}
		if stop || kill != "" {
			r.interruptPause(c, "was stopped")
			r.stopProbes(c)
		}
		if kill == "" && r.awaitPodman(c, stop) {
			return
		}
		if kill != "" && c.forced == "" {
			c.forced = kill
			r.signal(c, unix.SIGKILL, false)
		} else if stop && c.forced == "" {
			r.advanceStop(c)
		} else if c.starting() && c.forced == "" && isReady && !c.readiness.listen {
			r.passReadiness(c)
		} else if c.starting() && c.forced == "" && tooSlow {
			r.killUnready(c)
		} else if c.schedule != nil || c.recheck != nil {
			r.advanceProbes(c)
		}
		r.reportSlowStart(c)
		r.checkWatchdog(c)
	}
}

// advanceStop takes the next step of a graceful stop: drain connections, send the stop signal, kill.
func (r *Runner) advanceStop(c *task) {
	r.mu.Lock()
	drainBy := c.drainDeadline()
	if !c.signalled && c.stopIn > 0 && boottime.Now() >= drainBy {
		c.stopBy = min(c.stopBy, boottime.Now()+c.stopIn) // the drain has not used all the time that was added for it
	}
	next, timeout := r.killDeadline(c, boottime.Now()), c.stopIn
	r.mu.Unlock()
	c.asked = true
	switch {
	case !c.signalled && boottime.Now() < drainBy:
		next = drainBy
	case !c.signalled && c.isContainer() && boottime.Now() < next && c.containerMain() == 0: // init has yet to fork
		next = min(next, boottime.Now()+int64(launchPoll))
	case !c.signalled:
		c.signalled = true
		r.mu.Lock()
		c.beginWebSocketGrace(boottime.Now(), next)
		next = r.killDeadline(c, boottime.Now())
		r.mu.Unlock()
		if c.suspended {
			r.signal(c, unix.SIGCONT, true)
		}
		s := c.program.stopSignal()
		r.signal(c, s, c.program.StopSignalTo == sup.StopMain || suspends(s))
	case boottime.Now() >= next:
		c.forced = stopTimeoutDetail(time.Duration(timeout))
		r.signal(c, unix.SIGKILL, false)
		return
	}
	r.wakeAt(c, &c.late, next)
}

// wakeAt sets one of a task's timers to run applyRequests at the given instant.
func (r *Runner) wakeAt(c *task, timer **time.Timer, at agent.Instant) {
	if *timer != nil {
		(*timer).Stop()
	}
	if at != never {
		*timer = time.AfterFunc(time.Duration(at-boottime.Now()), func() { r.touch(c.id(), func(*task) {}) })
	}
}

// finish releases a task's resources and reports its exit.
func (r *Runner) finish(c *task, e agent.Ended) {
	r.interruptPause(c, "has exited")
	for _, t := range []*time.Timer{c.slow, c.late, c.notify.timer, c.webSockets.timer, c.reportTimer} {
		if t != nil {
			t.Stop()
		}
	}
	r.stopProbes(c)
	c.readiness.close()
	c.network.close()
	c.bundles.release()
	_ = c.childSocket.Close()
	r.removeFiles(c.files)
	if g := c.cgroup; g != nil && c.phase != clearing { // the cgroup has no live processes
		r.background(func() { g.End(r.quit) })
	}
	if c.output != nil {
		r.releaseAttachment(c)
		switch c.phase {
		case preparation, waiting:
			c.output.discard()
		default:
			c.output.finish() // its pump closes it
			r.background(func() { <-c.output.ended })
		}
	}
	c.phase = over
	r.untrack(c)
	delete(r.loop.numbers, c.number)
	r.mu.Lock()
	if name := (id{c.spawn.Key, c.spawn.Inc}); r.tasks[name] == c {
		delete(r.tasks, name)
	}
	r.mu.Unlock()
	r.releaseContainer(c.spawn, c.program)
	r.sink(e)
}

// suspends reports whether a signal suspends a process that does not handle it.
func suspends(s unix.Signal) bool {
	return s == unix.SIGSTOP || s == unix.SIGTSTP || s == unix.SIGTTIN || s == unix.SIGTTOU
}
