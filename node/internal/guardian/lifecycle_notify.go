//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/node/internal/guardian/internal/boottime"
	"golang.org/x/sys/unix"
)

// The runner's half of sd_notify(3): readiness, status, timeout extensions and the watchdog.

// resetWatchdog gives a command a full watchdog period from now, unless it has been aborted.
func (r *Runner) resetWatchdog(t *task) {
	switch s := &t.notify; {
	case s.aborted: // s.deadline is now the time of the kill
	case s.watchdog == 0:
		s.deadline = 0
	default:
		s.deadline = boottime.Now() + int64(s.watchdog)
		r.wakeAt(t, &s.timer, s.deadline)
	}
}

// checkWatchdog aborts a command whose watchdog has expired, and kills it if it then does not exit.
func (r *Runner) checkWatchdog(t *task) {
	switch s := &t.notify; {
	case s.deadline == 0 || t.isEnding():
	case boottime.Now() < s.deadline:
		r.wakeAt(t, &s.timer, s.deadline)
	case s.aborted:
		r.killGroup(t, t.kill.failure) // SIGABRT has not ended the command in time
	case !r.hasLease(t) || r.loop.freezing || r.loop.pause.covers(t) || s.isCheckLate(boottime.Now()):
		// Give the command another period instead of aborting it. Without a lease it could not be
		// restarted. Keepalives may be unread during a freeze, or if this check is late because supnode
		// was suspended. A command that is paused for a backup cannot send any.
		r.resetWatchdog(t)
	default:
		r.abort(t, "watchdog timeout", ": no WATCHDOG=1 within "+s.watchdog.String())
	}
}

// abort sends SIGABRT, like systemd, so that the command can leave a core dump or a stack trace. more is
// appended to cause in the exit detail.
func (r *Runner) abort(t *task, cause, more string) {
	s := &t.notify
	t.kill.recordFailure(cause, cause+more)
	s.aborted, s.deadline = true, boottime.Now()+int64(t.shutdownTimeout())
	r.stopProbes(t)
	r.signal(t, unix.SIGABRT, toMain)
	r.wakeAt(t, &s.timer, s.deadline)
}

// extendTimeout applies EXTEND_TIMEOUT_USEC to the stop, the start or the watchdog, whichever is current.
func (t *task) extendTimeout(by time.Duration) {
	switch until := boottime.Now() + int64(by); {
	case by == 0:
	case t.stop.begun:
		t.notify.stopBy = until
	case t.starting():
		t.notify.initBy = until
	case t.notify.deadline != 0:
		t.notify.deadline = max(t.notify.deadline, until)
	}
}
