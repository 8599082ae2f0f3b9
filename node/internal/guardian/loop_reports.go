//go:build linux

package guardian

import (
	"syscall"
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
)

// onReport handles a message from the guardian.
func (r *Runner) onReport(msg wire.Report) {
	r.onGuestReport(msg)
	switch {
	case msg.Started != nil:
		r.onStarted(*msg.Started)
	case msg.Notified != nil:
		if t := r.loop.sentTasks[msg.Notified.ID]; t != nil {
			r.onNotified(t, msg.Notified)
		}
	case msg.Exit != nil:
		r.onExit(*msg.Exit)
	case msg.Stuck != nil:
		log := r.config.Logger
		if t := r.loop.sentTasks[msg.Stuck.ID]; t != nil {
			log = log.With("child", t.spawn.Key.String())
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

// onExit handles the report that a command or probe and all its descendants are dead.
func (r *Runner) onExit(e wire.Exit) {
	if !r.loop.guardianExiting {
		r.send(wire.Order{Acks: []uint64{e.ID}})
	}
	if t := r.loop.strays[e.ID]; t != nil {
		r.revisit(t)
	}
	delete(r.loop.strays, e.ID)
	if p := r.loop.probes[e.ID]; p != nil {
		r.onProbeExit(p, e)
	}
	if t := r.loop.sentTasks[e.ID]; t != nil {
		t.exit.leftProcesses = e.Left && !t.isContainer()
		t.exit.waited, t.exit.overdue = e.Waited, e.Overdue
		t.exit.runTime = t.process.runTime()
		fenced := !t.spawn.Keep && !r.hasLease(t)
		r.cleanUp(t, syscall.WaitStatus(e.Status), fenced)
	}
}

// onStarted handles the guardian's answer to the spawn of a command or probe.
func (r *Runner) onStarted(s wire.Started) {
	t := r.loop.sentTasks[s.ID]
	if p := r.loop.probes[s.ID]; p != nil {
		r.onProbeStarted(p, s)
	}
	switch {
	case t == nil:
	case s.Refused: // the spawn's session has ended
		r.finish(t, t.notStarted())
	case s.Errno != 0:
		r.finish(t, t.initFailed(startFailure(s, t.start.request)))
	default:
		t.phase, t.process.startedAt = phaseRunning, time.Now()
		r.track(t, s.PID, s.Mark)
		r.serveChildSocket(t) // the socket needs the PID and the mark to recognize the command
		r.serveNetwork(t)
		if t.readiness == nil {
			r.markReady(t)
		} else if !t.launching() {
			r.awaitReady(t)
		}
		r.applyRequests(t)
	}
}

// onNotified handles a command's sd_notify message.
func (r *Runner) onNotified(t *task, n *wire.Notification) {
	if n.PID != 0 { // the command has a new main process, as when Podman reports conmon
		r.track(t, n.PID, t.process.mark)
	}
	if n.PID != 0 && t.launching() {
		r.onContainerLaunched(t)
	}
	s := &t.notify
	r.mu.Lock()
	if n.Ready && t.starting() && t.readiness.spec.Notify {
		t.start.conditionMet = true
	}
	if n.Status != nil {
		s.status = t.maskStatus(*n.Status)
	}
	r.mu.Unlock()
	if n.Errno != nil {
		s.errno = *n.Errno
	}
	if n.Watchdog != nil {
		s.watchdog = *n.Watchdog
	}
	if n.Stopping && s.watchdog > 0 { // a command that is stopping usually sends no more keepalives
		s.watchdog = max(s.watchdog, t.shutdownTimeout())
	}
	if (n.Keepalive || n.Stopping || n.Watchdog != nil) && !t.starting() {
		r.resetWatchdog(t)
	}
	t.extendTimeout(n.Extend)
	if n.Watchdog != nil {
		r.recordTask(t)
	}
	r.applyRequests(t)
	if n.Trigger && !t.isEnding() && !s.aborted { // the command has sent WATCHDOG=trigger
		r.abort(t, "watchdog triggered by the command", "")
	}
}
