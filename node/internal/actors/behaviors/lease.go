package behaviors

import (
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/internal/host/pause"
	"github.com/supnode/supnode/node/internal/agent"
)

// recheck is how often dispatch reads CLOCK_BOOTTIME, which counts host suspension but costs a
// system call. In between, the monotonic clock decides. After the host resumes, a batch may
// therefore continue for this long.
const recheck = 100 * time.Microsecond

// lease reports whether actors may run (A2). open is called concurrently; the other methods are
// serialized.
type lease struct {
	clock  clock.Clock
	pauses *pause.Clock // the same clock on a local node, and otherwise nil
	start  time.Time    // the zero of until and checked

	until    atomic.Int64 // 0 = there is no lease
	deadline atomic.Int64 // the same on the lease's clock
	checked  atomic.Int64
}

func newLease(c clock.Clock) *lease {
	pauses, _ := c.(*pause.Clock)
	return &lease{clock: c, pauses: pauses, start: pauses.Time()}
}

// extend has the lease last until an instant.
func (l *lease) extend(deadline agent.Instant) {
	now := int64(l.pauses.Since(l.start))
	l.deadline.Store(deadline)
	l.checked.Store(now - int64(recheck))
	l.until.Store(now + deadline - l.clock.Now())
}

func (l *lease) end() { l.until.Store(0) }

// open reports whether the lease is valid.
func (l *lease) open() bool {
	now := int64(l.pauses.Since(l.start))
	if now >= l.until.Load() {
		return false
	}
	if now-l.checked.Load() < int64(recheck) {
		return true
	}
	l.checked.Store(now)
	return l.clock.Now() < l.deadline.Load()
}
