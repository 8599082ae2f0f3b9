//go:build linux

package guardian

import (
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// applyRequests takes the next step of a task. It runs after every touch and timer, and derives the step
// from the task's state alone, so a needless call does no harm.
func (r *Runner) applyRequests(t *task) {
	req := r.takeRequests(t)
	switch t.phase {
	case phasePreparing, phaseQueued:
		r.advanceUnsent(t, req)
	case phaseSent: // onStarted applies the other requests
		if req.startTimedOut {
			r.killGuardianIfHung(t)
		}
	case phaseRunning:
		r.advanceRunning(t, req)
	case phaseCleaning:
		if client := t.output.client; client != nil && req.endsCommand() { // a client that does not read blocks the cleanup
			client.detach()
		}
		if req.cleanedUp {
			r.reportExit(t, t.exit.status, t.exit.fenced)
		}
	}
}

// taskRequests is a copy of what other goroutines have recorded in a task.
type taskRequests struct {
	stop          bool
	kill          string // the exit detail, or "" if no kill is requested
	signals       []unix.Signal
	startTimedOut bool
	conditionMet  bool
	cleanedUp     bool
}

func (req taskRequests) endsCommand() bool { return req.stop || req.kill != "" }

// takeRequests returns the requests of a task. Only the signals are consumed; the others stay in force.
func (r *Runner) takeRequests(t *task) taskRequests {
	r.mu.Lock()
	defer r.mu.Unlock()
	t.touched = false
	req := taskRequests{
		stop:          t.stop.requested,
		kill:          t.kill.requested,
		signals:       t.process.takeSignals(),
		startTimedOut: t.start.timedOut,
		conditionMet:  t.start.conditionMet,
		cleanedUp:     t.exit.cleanedUp,
	}
	if req.kill == "" && t.stop.isImmediate() {
		req.kill = killedAtOnce
		if t.spawn.ShutdownTimeout == 0 {
			req.kill += ", as its shutdown_timeout is 0s"
		}
	}
	return req
}

// advanceUnsent applies requests to a task that has no process, and can therefore end at once.
func (r *Runner) advanceUnsent(t *task, req taskRequests) {
	switch {
	case req.kill != "":
		r.finish(t, t.killedBy(req.kill))
	case req.stop:
		r.finish(t, t.ended(sup.ExitShutdown, "stopped before it was started"))
	case req.startTimedOut:
		cause := "was not started within " + time.Duration(t.spawn.InitTimeout).String()
		detail := cause + " (init_timeout): a file system or the guardian is not responding"
		r.finish(t, withCause(cause, t.initFailed(detail)))
	}
}

// advanceRunning applies requests to a running command. A kill takes precedence over a stop, and both over
// the steps of the start.
func (r *Runner) advanceRunning(t *task, req taskRequests) {
	for _, s := range req.signals {
		r.signal(t, s, toMain)
		if suspends(s) {
			t.process.suspended = true
		}
	}
	if req.endsCommand() {
		r.interruptPause(t, "was stopped")
		r.stopProbes(t)
	}
	if req.kill == "" && r.awaitPodman(t, req.stop) {
		return
	}
	alive := !t.kill.sent()
	starting := alive && t.starting()
	switch {
	case alive && req.kill != "":
		r.killGroup(t, req.kill)
	case alive && req.stop:
		r.advanceStop(t)
	case starting && req.conditionMet && !t.readiness.awaitsListen:
		r.passReadiness(t)
	case starting && req.startTimedOut:
		r.onStartTimeout(t)
	case t.probes.anyActive():
		r.advanceProbes(t)
	}
	r.measureWaits(t) // again after a restart in place
	r.reportSlowStart(t)
	r.watchFirstConnection(t)
	r.checkWatchdog(t)
}
