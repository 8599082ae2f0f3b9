//go:build linux

package guardian

import (
	"cmp"
	"math"
	"syscall"
	"time"

	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/boottime"
	"github.com/supnode/supnode/node/agent/guardian/internal/sockdiag"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// readiness is the condition that completes a command's start.
type readiness struct {
	spec       sup.Ready
	probeSpawn wire.Spawn          // its probe, if that is a command
	timer      *time.Timer         // for ready.after
	launching  bool                // podman has not started the container yet
	listen     bool                // its own condition has held, and spec is now a listenProbe
	over       bool                // the command is ready
	prior      []sockdiag.Listener // see priorListeners
	conflict   error               // describes a prior listener; guarded by task.portLock
}

// trialTime is how long a replacement without a readiness check must stay up, capped at half of
// init_timeout.
const trialTime = time.Second

// ready returns the command's readiness condition, or nil.
func (p Program) ready(a agent.Spawn) *sup.Ready {
	if p.Ready == nil && a.Route != nil {
		return p.listenProbe(a)
	}
	if p.Ready != nil || !a.Trial {
		return p.Ready
	}
	after := trialTime
	if a.InitTimeout > 0 {
		after = min(after, time.Duration(a.InitTimeout)/2)
	}
	return &sup.Ready{After: sup.Of(after)}
}

func newReadiness(spec sup.Ready, runs *wire.Spawn, c Config) (w *readiness, err error) {
	w = &readiness{spec: spec, prior: priorListeners(spec)}
	w.probeSpawn, err = probeSpawnOf(*runs, "ready", spec.Command, c.Allow)
	return w, err
}

func (w *readiness) close() {
	if w != nil && w.timer != nil {
		w.timer.Stop()
	}
}

// starting reports whether the command is running but not yet ready.
func (c *task) starting() bool { return c.phase >= runs && c.readiness != nil && !c.readiness.over }

// launching reports whether the command is a container that podman has yet to start.
func (c *task) launching() bool { return c.readiness != nil && c.readiness.launching }

// order returns the spawn request of a command probe.
func (p *probe) order() *wire.Spawn {
	if p.readiness {
		return &p.task.readiness.probeSpawn
	}
	return &p.task.probeSpawn
}

// awaitReady starts the readiness check of a running command.
func (r *Runner) awaitReady(c *task) {
	r.reportSlowStart(c)
	switch w := c.readiness; {
	case w.spec.Notify, w.spec.Exit: // see onNotified and exit
	case w.spec.After > 0:
		r.startReadyTimer(c)
	default:
		c.schedule = w.newSchedule()
		r.advanceProbes(c)
	}
}

// startReadyTimer waits for ready.after, if that is set.
func (r *Runner) startReadyTimer(c *task) {
	if w := c.readiness; w.spec.After > 0 {
		w.timer = time.AfterFunc(w.spec.After.Std()-time.Since(c.began), func() {
			r.touch(c.id(), func(c *task) { c.isReady = true })
		})
	}
}

func (w *readiness) newSchedule() *probeSchedule {
	return newProbeSchedule(sup.Liveness{Command: w.spec.Command, TCP: w.spec.TCP, HTTP: w.spec.HTTP, Headers: w.spec.Headers,
		Interval: w.spec.Interval, Timeout: w.spec.Timeout, Failures: math.MaxInt}, boottime.Now())
}

// passReadiness handles a readiness condition that holds. A command with a route must also listen.
func (r *Runner) passReadiness(c *task) {
	if !c.mustStillListen() {
		r.markReady(c)
		return
	}
	r.stopProbes(c)
	c.readiness.listen, c.readiness.spec = true, *c.program.listenProbe(c.spawn)
	r.awaitReady(c)
}

// markReady completes the start of a command.
func (r *Runner) markReady(c *task) {
	if c.slow != nil {
		c.slow.Stop()
	}
	if c.readiness != nil {
		r.stopProbes(c)
		c.readiness.over = true
	}
	r.sink(agent.Started{Key: c.spawn.Key, Inc: c.spawn.Inc, PID: r.pidOf(c)})
	r.expectClient(c)
	r.startProbes(c)
	r.resetWatchdog(c)
}

// killUnready kills a command that was not ready in time.
func (r *Runner) killUnready(c *task) {
	if deadline := c.startDeadline(); boottime.Now() < deadline {
		r.wakeAt(c, &c.slow, deadline)
		if c.schedule != nil {
			r.advanceProbes(c)
		}
		return
	}
	if c.awaitedPort() != 0 && c.spawn.Route.Proven {
		r.markReady(c)
		if v := c.recheck; v != nil {
			v.failed, v.why = v.spec.Failures, "the command is not listening on port "+c.readiness.spec.TCP[1:]
			r.advanceProbes(c)
		}
		return
	}
	c.hungCause = "was not ready within " + time.Duration(c.startLimit()).String()
	why := c.hungCause + " (init_timeout)"
	switch {
	case c.schedule != nil && c.schedule.why != "":
		why += ": " + c.schedule.why
	case c.readiness.spec.Notify:
		why += ": it did not send READY=1 to " + envNotifySocket
	}
	c.hung, c.forced = why, why
	r.stopProbes(c)
	r.signal(c, unix.SIGKILL, false)
}

// exit finishes a task whose processes are gone. An exit before readiness is a failed start, unless
// it is normal and the child is not permanent.
func (r *Runner) exit(c *task, status syscall.WaitStatus, fenced bool) {
	status, hint := c.explainExecFailure(status)
	e := c.exited(status, fenced)
	e.Detail += hint
	e.LeftProcesses = c.left && !c.asked && c.forced == ""
	switch succeeded := e.Reason == sup.ExitNormal && status.ExitStatus() == 0; {
	case succeeded && c.left:
		e.Detail, e.Cause = c.hint(), "exit status 0 after forking into the background"
	case succeeded:
		e.Detail, e.Cause = c.hint(), describe(status)
	case e.LeftProcesses && c.spawn.Attempt != nil:
		e.Detail += sup.BackgroundKilled
	}
	if c.tail != nil {
		e.Output = c.tail.lines()
	}
	switch {
	case !c.starting():
	case e.Reason == sup.ExitNormal && c.spawn.MayEnd:
		r.sink(agent.Started{Key: c.spawn.Key, Inc: c.spawn.Inc})
	case e.Reason == sup.ExitNormal || e.Reason == sup.ExitError:
		why, cause, left := cmp.Or(e.Detail, describe(status)), e.Cause, e.LeftProcesses
		if why != c.hung {
			const early = "ended before it was ready: "
			why, cause = early+why, early+cause
		}
		why += c.notify.statusSuffix()
		if text := e.Output; text != "" {
			why += ": " + text
		}
		why = cmp.Or(r.networkFailure(c, false), why) // Podman says only that the hook failed
		e = because(cause, c.initFailed(why))
		e.LeftProcesses = left
		e.Unfit = c.launching() // like a command that cannot be forked
	}
	r.finish(c, e)
}
