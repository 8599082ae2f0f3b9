//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/internal/stream/mux"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"github.com/supnode/supnode/node/internal/guardian/internal/wire"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// A graceful stop has three steps (S14). Open connections drain, the command gets its stop signal, and
// it is killed if it still runs at the deadline. WebSockets and sd_notify can extend that deadline.

// exitTime is the part of a long stop timeout that is kept for the time after the stop signal.
const exitTime = int64(sup.DefaultShutdownTimeout)

// scheduleStop sets the deadlines of a stop that is ordered now. It requires the runner's lock.
func (r *Runner) scheduleStop(t *task, now agent.Instant, timeout int64) {
	// Any open connection delays the stop signal until connsBy, and the requests of a route until
	// requestsBy.
	connsBy := now + int64(maxDrain)
	requestsBy := now + int64(mux.RequestDrain)
	isDefault := timeout == exitTime && timeout == t.spawn.ShutdownTimeout
	var killAt agent.Instant
	switch {
	case timeout < 0: // no timeout; the drain stays bounded, or an endless response would hold back the signal
		killAt = never
	case isDefault && !r.nodeLeaving && t.drain.requests > 0:
		// The default is too short for a slow request, so it begins only with the stop signal.
		killAt = requestsBy + timeout
	default: // the drain is part of the timeout
		killAt = now + timeout
		connsBy = min(connsBy, now+timeout/4)
		requestsBy = killAt - min(exitTime, timeout/4)
	}
	if t.stop.requested {
		t.drain.shorten(connsBy, requestsBy)
	} else {
		t.drain.begin(connsBy, requestsBy)
	}
	t.stop.request(timeout, killAt)
}

// advanceStop takes the next step of a graceful stop: drain connections, send the stop signal, kill.
func (r *Runner) advanceStop(t *task) {
	r.mu.Lock()
	drainBy := t.drain.deadline()
	if !t.stop.signalled && boottime.Now() >= drainBy {
		t.stop.endDrain(boottime.Now())
	}
	killAt := r.killDeadline(t, boottime.Now())
	timeout, endsWait := time.Duration(t.stop.timeout), t.stop.endsWait
	r.mu.Unlock()

	if !t.stop.begun {
		t.stop.begun = true
		r.recordTask(t) // before the signal, or its exit would look like its own after a crash
	}
	var next agent.Instant
	switch now := boottime.Now(); {
	case t.stop.signalled && now >= killAt:
		t.stop.runningAtTimeout = t.stop.watch.Names()
		r.killGroup(t, stopTimeoutDetail(timeout))
		return
	case t.stop.signalled:
		next = killAt
	case now < drainBy:
		next = drainBy
	case t.isContainer() && now < killAt && t.containerMain() == 0: // its init has yet to fork the program
		next = min(killAt, boottime.Now()+int64(launchPoll))
	default:
		next = r.sendStopSignal(t, killAt)
	}
	if endsWait && t.stop.signalled && r.guardianTakesOrders() {
		r.send(wire.Order{EndWait: t.number})
	}
	r.wakeAt(t, &t.stop.timer, next)
}

// sendStopSignal asks a command to stop. It returns killAt, extended by the time for its WebSockets.
func (r *Runner) sendStopSignal(t *task, killAt agent.Instant) agent.Instant {
	t.stop.signalled = true
	r.mu.Lock()
	t.beginWebSocketGrace(boottime.Now(), killAt)
	killAt = r.killDeadline(t, boottime.Now())
	r.mu.Unlock()
	if t.process.suspended { // a suspended process could not handle the stop signal
		r.signal(t, unix.SIGCONT, toMain)
	}
	s, target := t.program.stopSignal(), toGroup
	if t.program.StopSignalTo == sup.StopMain || suspends(s) {
		target = toMain
	}
	r.watchSurvivors(t, s)
	defer r.recordTask(t) // a repeated signal is better than a lost one
	if target == toGroup && !t.isContainer() && !t.kill.isFailure() {
		r.signalAndWait(t, s)
	} else {
		r.signal(t, s, target)
	}
	return killAt
}

// beginWebSocketGrace gives a command that gets its stop signal now some time to close its WebSockets. end is
// the deadline of the stop. It requires the runner's lock.
func (t *task) beginWebSocketGrace(now, end agent.Instant) {
	left := time.Duration(end - now)
	grace := min(left-left/4, mux.WebSocketDrain)
	t.webSockets.timer = time.AfterFunc(grace, t.webSockets.close)
	if t.webSockets.count > 0 && t.stop.timeout > 0 {
		// The command gets its stop timeout after the grace period. If WebSockets have delayed the signal,
		// that time, at most maxDrain, is given back. A longer delay by requests is not.
		t.webSockets.stopBy = min(now+t.stop.timeout, t.stop.deadline+int64(maxDrain)) + int64(grace)
	}
}

// killDeadline returns when a stopping command is killed. It requires the runner's lock.
func (r *Runner) killDeadline(t *task, now agent.Instant) agent.Instant {
	deadline, sockets := max(t.stop.deadline, t.notify.stopBy), &t.webSockets
	if sockets.count == 0 && t.stop.timeout > 0 { // the timeout counts from the end of the last WebSocket
		sockets.stopBy = min(sockets.stopBy, now+t.stop.timeout)
	}
	if r.nodeLeaving { // the node has planned its shutdown with the plain timeouts
		return deadline
	}
	return max(deadline, sockets.stopBy)
}
