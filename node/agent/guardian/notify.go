//go:build linux

package guardian

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/node/agent"
	"github.com/supnode/supnode/node/agent/guardian/internal/boottime"
	"github.com/supnode/supnode/node/agent/guardian/internal/wire"
	"golang.org/x/sys/unix"
)

// The runner's half of sd_notify(3): readiness, status, timeout extensions and the watchdog.

const envNotifySocket = "NOTIFY_SOCKET"

// notifyState is what a command has reported. It is owned by the runner's goroutine.
type notifyState struct {
	status   string // written under Runner.mu
	errno    int
	watchdog time.Duration // 0 if disabled
	deadline agent.Instant // of the watchdog, or of SIGKILL once aborted; 0 if there is none
	aborted  bool          // the watchdog has sent SIGABRT
	initBy   agent.Instant // extended start deadline
	stopBy   agent.Instant // extended stop deadline
	timer    *time.Timer
}

// enableNotify requests a notify socket if the program needs one. Its name is a path if possible,
// because some clients, such as those of Puma and Sidekiq, do not support abstract names.
func (r *Runner) enableNotify(s *wire.Spawn, p Program) {
	if p.Watchdog == 0 && (p.Ready == nil || !p.Ready.Notify) {
		return
	}
	dir, err := r.record.MakeSocketDir()
	if err != nil {
		r.config.Logger.Warn("starting command with an abstract "+envNotifySocket, "child", s.Key.String(), "error", err)
		dir = "@supnode"
	}
	s.NotifySocket = dir + "/" + rand.Text()
	setenv(s, envNotifySocket, s.NotifySocket)
	if p.Watchdog > 0 {
		setenv(s, "WATCHDOG_USEC", fmt.Sprint(p.Watchdog.Std().Microseconds()))
	}
}

func setenv(s *wire.Spawn, name, value string) {
	s.Env = slices.DeleteFunc(s.Env, func(entry string) bool { return strings.HasPrefix(entry, name+"=") })
	s.Env = append(s.Env, name+"="+value)
}

func (r *Runner) onNotified(c *task, n *wire.Notification) {
	if n.PID != 0 {
		r.track(c, n.PID, c.mark)
	}
	if n.PID != 0 && c.launching() {
		r.onContainerLaunched(c)
	}
	s := &c.notify
	r.mu.Lock()
	c.isReady = c.isReady || n.Ready && c.starting() && c.readiness.spec.Notify
	if n.Status != nil {
		s.status = c.spawn.Mask().Apply(*n.Status)
	}
	r.mu.Unlock()
	if n.Errno != nil {
		s.errno = *n.Errno
	}
	if n.Watchdog != nil {
		s.watchdog = *n.Watchdog
	}
	if n.Stopping && s.watchdog > 0 { // keepalives usually end here
		s.watchdog = max(s.watchdog, c.shutdownTimeout())
	}
	if (n.Keepalive || n.Stopping || n.Watchdog != nil) && !c.starting() {
		r.resetWatchdog(c)
	}
	switch until := boottime.Now() + int64(n.Extend); {
	case n.Extend == 0:
	case c.asked:
		s.stopBy = until
	case c.starting():
		s.initBy = until
	case s.deadline != 0:
		s.deadline = max(s.deadline, until)
	}
	r.applyRequests(c)
	if n.Trigger && !c.asked && c.forced == "" && !s.aborted {
		r.abort(c, "watchdog triggered by the command", "")
	}
}

// statusSuffix formats the last STATUS and ERRNO for an exit detail.
func (s *notifyState) statusSuffix() (text string) {
	if s.status != "" {
		text = "; last status: " + s.status
	}
	if s.errno != 0 {
		text += " (" + unix.Errno(s.errno).Error() + ")"
	}
	return text
}

func (c *task) shutdownTimeout() time.Duration {
	if c.spawn.ShutdownTimeout < 0 {
		return wire.MaxNotifyTimeout
	}
	return min(time.Duration(c.spawn.ShutdownTimeout), wire.MaxNotifyTimeout)
}

func (r *Runner) resetWatchdog(c *task) {
	switch s := &c.notify; {
	case s.aborted:
	case s.watchdog == 0:
		s.deadline = 0
	default:
		s.deadline = boottime.Now() + int64(s.watchdog)
		r.wakeAt(c, &s.timer, s.deadline)
	}
}

// checkWatchdog aborts a command whose watchdog has expired, and kills it if it then does not exit.
func (r *Runner) checkWatchdog(c *task) {
	switch s := &c.notify; {
	case s.deadline == 0 || c.asked || c.forced != "":
	case boottime.Now() < s.deadline:
		r.wakeAt(c, &s.timer, s.deadline)
	case s.aborted:
		c.forced = c.hung
		r.signal(c, unix.SIGKILL, false)
	case !r.leases(c) || r.loop.freezing || r.loop.pause.covers(c) || boottime.Now() > s.deadline+int64(max(s.watchdog/2, time.Second)):
		// Without a lease the command could not be restarted. Keepalives may be unread during a
		// freeze, or if this check is late because supnode was paused.
		r.resetWatchdog(c)
	default:
		r.abort(c, "watchdog timeout", ": no WATCHDOG=1 within "+s.watchdog.String())
	}
}

// abort sends SIGABRT, like systemd, so that the command can leave a core dump or a stack trace.
func (r *Runner) abort(c *task, cause, more string) {
	s := &c.notify
	c.hung, c.hungCause = cause+more, cause
	s.aborted, s.deadline = true, boottime.Now()+int64(c.shutdownTimeout())
	r.stopProbes(c)
	r.signal(c, unix.SIGABRT, true)
	r.wakeAt(c, &s.timer, s.deadline)
}
