//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
)

// stopState is the progress of a graceful stop.
//
// requested, begun and signalled are set in this order and never cleared. Connections drain after begun is
// set and before signalled is. An exit counts as a shutdown once begun is set.
type stopState struct {
	// Runner.mu guards these.
	requested bool          // Stop was called
	timeout   int64         // in ns; 0 kills at once, and -1 never does
	deadline  agent.Instant // when the command is killed, unless killDeadline finds an extension
	endsWait  bool          // EndWait was called

	begun     bool        // the event loop has acted on the request
	signalled bool        // the stop signal was sent
	timer     *time.Timer // fires at the next step; awaitPodman, which suspends the steps, uses it too

	watch            *proc.SurvivorWatch // open from the stop signal until the task finishes; nil for a single process
	runningAtTimeout []string            // the processes besides the main one that the deadline killed
}

// request records a stop. A repeated one takes effect only if it ends earlier or has a timeout of 0.
// It requires Runner.mu.
func (s *stopState) request(timeout int64, deadline agent.Instant) {
	if !s.requested || deadline < s.deadline || timeout == 0 { // 0 also overrides EXTEND_TIMEOUT_USEC
		s.requested, s.timeout, s.deadline = true, timeout, deadline
	}
}

// isImmediate reports whether a stop without a grace period was requested. It requires Runner.mu.
func (s *stopState) isImmediate() bool { return s.requested && s.timeout == 0 }

// endDrain takes back the time that was added for a drain and not used. It requires Runner.mu.
func (s *stopState) endDrain(now agent.Instant) {
	if s.timeout > 0 {
		s.deadline = min(s.deadline, now+s.timeout)
	}
}

// restartTimeout lets the timeout of a requested stop begin again. It requires Runner.mu.
func (s *stopState) restartTimeout(now agent.Instant) {
	if s.requested && s.timeout > 0 {
		s.deadline = now + s.timeout
	}
}
