//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"golang.org/x/sys/unix"
)

// notifyState is what a command has reported through sd_notify(3). The event loop owns it.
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

// isCheckLate reports whether the watchdog expired so long ago that supnode itself must have been
// suspended.
func (s *notifyState) isCheckLate(now agent.Instant) bool {
	return now > s.deadline+int64(max(s.watchdog/2, time.Second))
}
