//go:build linux

package guardian

import (
	"slices"
	"syscall"
	"time"

	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/boottime"
	"github.com/supnode/supnode/node/agent/guardian/internal/cgroup"
	"github.com/supnode/supnode/node/agent/guardian/internal/logstore"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

const (
	// maxDispatch limits the spawns sent per iteration, so that a bulk start cannot delay stops.
	maxDispatch = 64
	// The delay before restarting a guardian doubles from relaunchMinDelay to relaunchMaxDelay. A
	// guardian that ran for relaunchResetAfter is restarted immediately.
	relaunchMinDelay, relaunchMaxDelay, relaunchResetAfter = 100 * time.Millisecond, 5 * time.Second, 10 * time.Second
	// closeWithin is how long a guardian may take to shut down before it is killed.
	closeWithin = 2 * time.Second
)

// loop holds the state owned by the runner's goroutine.
type loop struct {
	numbers    map[uint64]*task
	probes     map[uint64]*probe
	guests     map[uint64]*guest
	attached   map[uint64]func() // detaches a client of Attach
	last       uint64
	queue      []*task // prepared tasks waiting to be sent
	told       sup.Session
	prepared   chan preparedTask
	launched   chan launchResult
	swept      chan struct{}
	calls      chan func() // see inLoop
	freezing   bool        // no commands or probes are started
	pause      *pause      // nil unless commands are paused for a backup
	relaunch   *time.Timer
	tries      int
	busy       bool // a result is pending on launched or swept
	leaving    bool // the guardian was told to exit
	closeTimer *time.Timer
	heard      time.Time // time of the guardian's last message

	postponed  time.Time // when postponed probes were last logged
	asked      time.Time // time of the last ping
	unanswered int       // consecutive unanswered pings
}

type preparedTask struct {
	task        *task
	ready       wire.Spawn
	program     Program
	probeSpawn  wire.Spawn
	readiness   *readiness
	cgroup      *cgroup.Group
	output      *output
	childSocket *childSocket
	files       string // directory of the files, if any
	killed      uint64 // the host's OOM kill count before the start
	err         error
}

type launchResult struct {
	guardian *guardian
	err      error
}

func (l *loop) make() {
	l.numbers = map[uint64]*task{}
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

func stoppedTimer() *time.Timer {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return t
}

// run is the runner's event loop. It owns the tasks and the guardian.
func (r *Runner) run() {
	defer close(r.done)
	defer r.leave()
	ping := time.NewTicker(r.config.ping)
	defer ping.Stop()
	for {
		var reports chan wire.Report
		if r.guardian != nil {
			reports = r.guardian.reports
		}
		select {
		case <-r.wake:
		case call := <-r.loop.calls:
			call()
		case p := <-r.loop.prepared:
			r.onPrepared(p)
		case msg, alive := <-reports:
			if alive {
				r.loop.heard = time.Now()
				r.onReport(msg)
			} else {
				r.onDeath()
			}
		case <-r.loop.swept:
			r.onSwept()
		case result := <-r.loop.launched:
			r.onLaunched(result)
		case <-r.loop.relaunch.C:
			r.launch()
		case <-ping.C:
			r.ping()
		case <-r.loop.closeTimer.C:
			if r.guardian != nil {
				r.guardian.kill()
			}
		}
		if r.turn() {
			return
		}
	}
}

// turn handles pending requests and reports whether the runner has shut down.
func (r *Runner) turn() (ended bool) {
	r.mu.Lock()
	fresh, touched, lapsed, closing := r.fresh, r.touched, r.lapsed, r.closing
	r.fresh, r.touched, r.lapsed = nil, nil, sup.Session{}
	if r.loop.freezing {
		r.fresh, fresh = fresh, nil
	}
	r.mu.Unlock()
	if !lapsed.IsZero() {
		r.sink(agent.GuardianLapsed{Session: lapsed})
	}
	if closing {
		return r.beginClose()
	}
	for _, c := range fresh {
		r.prepare(c)
	}
	for _, c := range touched {
		r.applyRequests(c)
	}
	r.dispatch()
	return false
}

// current reports whether s is the current session and has not been fenced.
func (r *Runner) current(s sup.Session) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return s == r.session && r.fenced == 0
}

// prepare resolves a command in the background, because file system access may block.
func (r *Runner) prepare(c *task) {
	switch {
	case c.phase == over: // it was stopped while it waited for its bundles
		return
	case c.refusal != "":
		r.finish(c, c.initFailed(c.refusal))
		return
	case !r.current(c.spawn.Session):
		r.finish(c, c.notStarted())
		return
	case r.awaitBundles(c):
		return
	}
	if c.spawn.InitTimeout > 0 {
		r.startInitTimer(c, boottime.Now()+min(c.spawn.InitTimeout, int64(wire.MaxNotifyTimeout)))
	}
	r.background(func() {
		p := preparedTask{task: c, killed: r.oomCounter.killed(time.Second)}
		config := r.config
		if p.program, p.err = ParseProgram(c.spawn.Args); p.err == nil {
			p.program, config, p.err = c.bundles.locate(p.program, config)
		}
		if p.err == nil {
			p.program, p.files, p.err = r.writeFiles(p.program, config, c.spawn)
		}
		if p.err == nil {
			if p.ready, p.probeSpawn, p.readiness, p.err = p.program.order(config, c.spawn); p.err == nil {
				p.cgroup, p.err = r.confine(p.program.Limits, c.spawn.Inc)
			}
			if p.err == nil && p.cgroup == nil && len(c.namedVolumes()) > 0 {
				p.cgroup = r.cgroups.ForPausing()
			}
			if p.err == nil {
				log := logstore.OpenWriter(r.logs, c.spawn.Key)
				if c.spawn.Attempt != nil {
					log.BeginIndexed(c.spawn.Inc)
				} else {
					log.Begin(c.spawn.Inc)
				}
				p.output, p.err = newOutput(log, c.spawn.Mask())
			}
			if p.err == nil && p.program.Attach != "" {
				p.err = r.prepareAttachment(p.output, p.program)
			}
			if p.err == nil {
				p.childSocket = r.openChildSocket(c, &p.ready)
				r.enableNotify(&p.ready, p.program)
			}
			if p.err == nil && p.program.Image != "" {
				p.err = r.containerize(&p)
			}
		}
		select {
		case r.loop.prepared <- p:
		case <-r.quit:
			r.discard(p)
		}
	})
}

// startInitTimer sets the instant at which a task's init_timeout expires.
func (r *Runner) startInitTimer(c *task, at agent.Instant) {
	c.slowAt = at
	c.slow = time.AfterFunc(time.Duration(at-boottime.Now()), func() {
		r.touch(c.id(), func(c *task) { c.tooSlow = true })
	})
}

func (r *Runner) onPrepared(p preparedTask) {
	c := p.task
	switch {
	case c.phase != preparation: // it was stopped meanwhile
		r.discard(p)
	case p.err != nil:
		c.program = p.program
		r.discard(p)
		r.finish(c, c.initFailed(c.spawn.Mask().Apply(p.err.Error())))
	default:
		c.phase, c.ready, c.program, c.probeSpawn, c.cgroup, c.output = waiting, p.ready, p.program, p.probeSpawn, p.cgroup, p.output
		c.readiness, c.childSocket, c.files, c.killed = p.readiness, p.childSocket, p.files, p.killed
		c.notify.watchdog = p.program.Watchdog.Std()
		r.loop.queue = append(r.loop.queue, c)
	}
}

// discard releases the resources of a task that will not start.
func (r *Runner) discard(p preparedTask) {
	r.removeFiles(p.files)
	r.releaseContainer(p.task.spawn, p.program)
	if p.output != nil {
		p.output.discard()
	}
	p.cgroup.Remove()
	_ = p.childSocket.Close()
}

// dispatch sends prepared tasks to the guardian and fails those whose session has expired.
func (r *Runner) dispatch() {
	r.mu.Lock()
	session, over := r.session, r.fenced != 0
	r.mu.Unlock()
	if over {
		for _, c := range r.unsent() {
			r.finish(c, c.notStarted())
		}
	}
	if r.guardian == nil {
		return
	}
	if session != r.loop.told && !over {
		r.loop.told = session
		r.send(wire.Order{Session: &session}, -1)
	}
	for range min(len(r.loop.queue), maxDispatch) {
		c := r.loop.queue[0]
		r.loop.queue = r.loop.queue[1:]
		if c.phase != waiting {
			continue
		}
		if c.spawn.Session != session {
			r.finish(c, c.notStarted())
			continue
		}
		r.interruptPause(c, "was started")
		r.loop.last++
		c.number, c.ready.ID = r.loop.last, r.loop.last
		r.loop.numbers[c.number] = c
		r.mu.Lock()
		c.handed = true
		r.mu.Unlock()
		if err := r.guardian.spawn(&c.ready, c.output, c.cgroup, r.streamsOf(c)...); err != nil {
			r.finish(c, c.initFailed(err.Error()))
			continue
		}
		c.phase, c.ready = sent, wire.Spawn{Path: c.ready.Path, Dir: c.ready.Dir}
		c.output.closeWriteEnd()
		r.pump(c.output)
	}
	if len(r.loop.queue) > 0 {
		r.wakeLoop()
	}
}

// killIfHung kills a guardian that has not answered a spawn within init_timeout (S14a) and is
// otherwise silent, since it could not stop commands either. This also ends the node's lease.
func (r *Runner) killIfHung(c *task) {
	if r.guardian == nil { // it is lost already
		return
	}
	silent := time.Since(r.loop.heard)
	if silent < silentFor || len(r.guardian.reports) > 0 {
		c.slow.Reset(max(silentFor-silent, silentFor/10))
		return
	}
	r.config.Logger.Error("killing unresponsive guardian", "pid", r.guardian.process.Pid, "silent", silent, "child", c.spawn.Key)
	r.guardian.kill()
}

// unsent returns the tasks that have not been sent to the guardian.
func (r *Runner) unsent() []*task {
	return slices.DeleteFunc(r.allTasks(), func(c *task) bool { return c.phase >= sent })
}

func (r *Runner) send(o wire.Order, fd int) {
	if err := r.guardian.send(o, fd); err != nil {
		r.config.Logger.Error("cannot send order to guardian", "error", err)
	}
}

// signal signals a command's process group, or only its main process.
func (r *Runner) signal(c *task, s unix.Signal, main bool) {
	if c.isContainer() && (main || s != unix.SIGKILL) {
		r.signalContainer(c, s, main)
	} else if r.guardian != nil && !r.loop.leaving {
		r.send(wire.Order{Signal: &wire.Signal{ID: c.number, Signal: int(s), Main: main}}, -1)
	}
}

func (r *Runner) onReport(msg wire.Report) {
	r.onGuestReport(msg)
	switch {
	case msg.Started != nil:
		r.onStarted(*msg.Started)
	case msg.Notified != nil:
		if c := r.loop.numbers[msg.Notified.ID]; c != nil {
			r.onNotified(c, msg.Notified)
		}
	case msg.Exit != nil:
		if !r.loop.leaving {
			r.send(wire.Order{Acks: []uint64{msg.Exit.ID}}, -1)
		}
		if p := r.loop.probes[msg.Exit.ID]; p != nil {
			r.onProbeExit(p, *msg.Exit)
		}
		if c := r.loop.numbers[msg.Exit.ID]; c != nil {
			c.left, c.ran = msg.Exit.Left && !c.isContainer(), time.Since(c.began)
			fenced := !c.spawn.Keep && !r.leases(c)
			r.clear(c, syscall.WaitStatus(msg.Exit.Status), fenced)
		}
	case msg.Stuck != nil:
		log := r.config.Logger
		if c := r.loop.numbers[msg.Stuck.ID]; c != nil {
			log = log.With("child", c.spawn.Key.String())
		}
		log.Warn("killed process has not exited; it belongs to another user or is blocked in the kernel", "pid", msg.Stuck.PID)
	case msg.Lapsed != nil:
		r.mu.Lock()
		if *msg.Lapsed == r.session {
			r.lapse()
		}
		r.mu.Unlock()
	}
}

func (r *Runner) onStarted(s wire.Started) {
	c := r.loop.numbers[s.ID]
	if p := r.loop.probes[s.ID]; p != nil {
		r.onProbeStarted(p, s)
	}
	switch {
	case c == nil:
	case s.Refused:
		r.finish(c, c.notStarted())
	case s.Errno != 0:
		r.finish(c, c.initFailed(startFailure(s, c.ready)))
	default:
		c.phase, c.began = runs, time.Now()
		r.track(c, s.PID, s.Mark)
		r.serveChildSocket(c) // only now can its clients be identified
		r.serveNetwork(c)
		if c.readiness == nil {
			r.markReady(c)
		} else if !c.launching() {
			r.awaitReady(c)
		}
		r.applyRequests(c)
	}
}

// clear finishes a task after the guardian reported its exit. It first empties the task's cgroup
// and, after an unexpected exit, collects the last output. The cgroup is removed afterwards.
func (r *Runner) clear(c *task, status syscall.WaitStatus, fenced bool) {
	r.interruptPause(c, "has exited")
	r.untrack(c)
	if c.starting() { // a failed start has no client
		r.abandonAttachment(c)
	}
	byItself := !fenced && !c.asked && (c.forced == "" || c.hung != "")
	if c.cgroup == nil && !byItself {
		r.exit(c, status, fenced)
		return
	}
	r.stopProbes(c)
	delete(r.loop.numbers, c.number)
	c.phase, c.status, c.fenced = clearing, status, fenced
	killed := c.killed
	r.background(func() {
		note, tail := c.cgroup.Kill(r.quit), &outputTail{}
		if note == "" && byItself && status.Signaled() && status.Signal() == syscall.SIGKILL && r.oomCounter.killed(0) > killed {
			note = outOfMemory
		}
		if byItself {
			tail = c.output.waitTail()
		}
		r.touch(c.id(), func(c *task) { c.cleared, c.tail = &note, tail })
		c.cgroup.Remove()
	})
}
