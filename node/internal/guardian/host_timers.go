//go:build linux

package guardian

import (
	"time"

	"github.com/supnode/supnode/node/internal/agent"
)

// never is a deadline that does not expire.
const never agent.Instant = 1<<63 - 1

// uncached is the maximum age that makes a cache look its value up again.
const uncached time.Duration = 0

// stopTimer stops a timer that may be nil.
func stopTimer(timer *time.Timer) {
	if timer != nil {
		timer.Stop()
	}
}

func stoppedTimer() *time.Timer {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return t
}
