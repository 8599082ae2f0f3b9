package pause

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

const (
	// tick is how often the clock reads itself.
	tick = 100 * time.Millisecond
	// maxGap is the longest time between two readings that is not a pause.
	maxGap = 250 * time.Millisecond
	// resolution is how long readers reuse a reading without a lock. A pause counts for this long, so the
	// clock never goes back, and a debugger can take thousands of steps within one lease.
	resolution = 100 * time.Microsecond
	// maxDrift is how far the wall clock may move against this clock before WallOffset announces it.
	maxDrift = 500 * time.Millisecond
	// minMetered is the least that a Meter reports at once. Less may be the time between reading two clocks.
	minMetered = 10 * time.Millisecond
)

// Clock measures the time for which the process has run. It is safe for concurrent use. The methods in
// timeout.go also accept a nil Clock, which never pauses.
type Clock struct {
	start  time.Time
	last   atomic.Pointer[reading] // written under mu
	cancel context.CancelFunc
	ticker sync.WaitGroup

	mu      sync.Mutex    // guards the fields below
	stepped chan struct{} // closed and replaced when the wall clock has drifted
	closed  bool          // nothing reads the clock regularly, so a gap is no longer a pause
}

type reading struct {
	at      time.Duration // since start, including pauses
	running time.Duration // the same without pauses
	held    bool          // the clock stands still although the process runs
}

// Start returns a running clock, which the caller must close. The clock also stands still while hold
// reports true.
func Start(hold func() bool) *Clock {
	ctx, cancel := context.WithCancel(context.Background())
	c := &Clock{start: time.Now(), cancel: cancel, stepped: make(chan struct{})}
	c.last.Store(&reading{})
	c.ticker.Go(func() { c.run(ctx, hold) })
	return c
}

// Close ends the detection of pauses. The clock and its timers keep running.
func (c *Clock) Close() {
	c.cancel()
	c.ticker.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advance(false)
	c.closed = true
}

func (c *Clock) run(ctx context.Context, hold func() bool) {
	var announced time.Duration
	for range poll.Tick(ctx, tick) {
		held := hold()
		c.mu.Lock()
		now := c.advance(held)
		drift := c.drift(now)
		if (drift - announced).Abs() > maxDrift {
			close(c.stepped)
			c.stepped, announced = make(chan struct{}), drift
		}
		c.mu.Unlock()
	}
}

// advance takes and stores a reading. mu is held.
func (c *Clock) advance(held bool) reading {
	last, at := c.last.Load(), time.Since(c.start)
	gap := at - last.at
	switch {
	case last.held:
		gap = 0
	case gap > maxGap && !c.closed:
		gap = resolution
	}
	if held && !last.held {
		gap = max(gap, resolution) // a concurrent reader may have got that far
	}
	now := reading{at: at, running: last.running + gap, held: held}
	c.last.Store(&now)
	return now
}

func (c *Clock) read() reading {
	now := *c.last.Load()
	if gap := time.Since(c.start) - now.at; gap < resolution && !now.held {
		return reading{at: now.at + gap, running: now.running + gap}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.advance(c.last.Load().held)
}

// Now implements clock.Clock. It begins at one second, because the users of a clock take 0 for unset.
func (c *Clock) Now() int64 { return int64(time.Second + c.read().running) }

// drift returns how far the clock has fallen behind the wall clock, which alone shows that the host slept.
func (c *Clock) drift(now reading) time.Duration { return time.Since(c.start.Round(0)) - now.running }

// Meter returns a function that reports for how long the clock has stood still since the previous call. A
// forward step of the wall clock counts too. c may be nil. The function is not safe for concurrent use.
func (c *Clock) Meter() func() time.Duration {
	if c == nil {
		return func() time.Duration { return 0 }
	}
	reported := c.drift(c.read())
	return func() time.Duration {
		paused := c.drift(c.read()) - reported
		if paused.Abs() < minMetered {
			return 0
		}
		reported += paused
		return max(paused, 0)
	}
}

// After implements clock.Clock.
func (c *Clock) After(at int64) (fired <-chan struct{}, stop func()) {
	due := make(chan struct{}, 1)
	t := c.newTimer(at, func() { due <- struct{}{} })
	return due, func() { t.Stop() }
}

// WallOffset returns 0, and a channel that is closed after the next pause or step of the wall clock.
// Alarms and schedules then reset their timers; see agreedtime.Offset.
func (c *Clock) WallOffset() (time.Duration, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return 0, c.stepped
}
