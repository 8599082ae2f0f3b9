//go:build linux

package guardian

import (
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/guardian/internal/mark"
	"golang.org/x/sys/unix"
)

// processState describes the processes of a command.
//
// mayExist is set before the spawn order is sent and is never cleared, so the second fence cannot
// overlook a process whose PID the guardian has yet to report.
type processState struct {
	startedAt time.Time     // for a container, this moves to the start of its program
	suspended bool          // it was sent a signal that may have stopped it
	podmanBy  agent.Instant // when a Podman that creates or removes the container is killed, or 0
	hostPID   int           // caches pidOf under a PID namespace

	// The event loop writes these under Runner.mu, and may read them without it.
	mayExist bool         // the guardian was told to start it
	pid      int          // the main process, or 0 before the start
	mark     mark.Command // identifies its descendants

	// Runner.mu guards these.
	signals []unix.Signal // waiting to be sent; at most maxSignals
	escaped bool          // a process was seen outside the cgroup that enforces its limits
	// predatesCap means that the command started without the cap on memory, which therefore has no room for its probes.
	predatesCap bool

	entering atomic.Int32 // programs that are about to be forked into its container
	guests   atomic.Int32 // calls of Exec that have not returned
}

func (p *processState) runTime() time.Duration { return time.Since(p.startedAt) }

// maxSignals bounds the signals that wait to be sent to a command.
const maxSignals = 64

// queueSignal adds a signal for the main process, unless there is none yet or too many are waiting. It
// requires Runner.mu.
func (p *processState) queueSignal(s unix.Signal) (queued bool) {
	if p.pid == 0 || len(p.signals) >= maxSignals {
		return false
	}
	p.signals = append(p.signals, s)
	return true
}

// takeSignals removes and returns the waiting signals. It requires Runner.mu.
func (p *processState) takeSignals() []unix.Signal {
	signals := p.signals
	p.signals = nil
	return signals
}

// suspends reports whether a signal suspends a process that does not handle it.
func suspends(s unix.Signal) bool {
	return s == unix.SIGSTOP || s == unix.SIGTSTP || s == unix.SIGTTIN || s == unix.SIGTTOU
}
