package supnodetest

import (
	"sync"
	"time"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/clock"
)

// Advance moves the time of alarms, their retries and schedules forward by d on all nodes, including
// those that join later. What has become due then happens in the background, so follow it with Wait.
// Actors see the step in [actor.Context.Now]. Leases, timeouts, passivation and the timers of After and
// Every keep real time.
func (c *Cluster) Advance(d time.Duration) {
	c.t.Helper()
	if d < 0 {
		c.t.Fatalf("cannot advance the clock by %s", d)
	}
	c.wall.mu.Lock()
	defer c.wall.mu.Unlock()
	c.wall.offset += d
	close(c.wall.stepped)
	c.wall.stepped = make(chan struct{})
}

// Now returns the real time plus all steps of Advance.
func (c *Cluster) Now() time.Time {
	offset, _ := c.wall.WallOffset()
	return time.Now().Add(offset)
}

// wall is the distance of a cluster's wall clock from the real one.
type wall struct {
	mu      sync.Mutex // guards what follows
	offset  time.Duration
	stepped chan struct{}
}

// WallOffset implements the optional method of a node's clock.
func (w *wall) WallOffset() (time.Duration, <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.offset, w.stepped
}

// pausable is a clock whose timers are delayed while it is paused, as in a stopped process.
type pausable struct {
	boot *clock.BootClock
	*wall

	mu      sync.Mutex    // guards resumed
	resumed chan struct{} // closed while the clock runs
}

func newPausable(w *wall) (*pausable, error) {
	boot, err := clock.Boot()
	if err != nil {
		return nil, err
	}
	resumed := make(chan struct{})
	close(resumed)
	return &pausable{boot: boot, wall: w, resumed: resumed}, nil
}

func (c *pausable) close() { c.boot.Close() }

func (c *pausable) pause() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if poll.IsClosed(c.resumed) {
		c.resumed = make(chan struct{})
	}
}

func (c *pausable) resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !poll.IsClosed(c.resumed) {
		close(c.resumed)
	}
}

func (c *pausable) running() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.resumed
}

// Now implements clock.Clock.
func (c *pausable) Now() int64 { return c.boot.Now() }

// After implements clock.Clock.
func (c *pausable) After(at int64) (<-chan struct{}, func()) {
	due, stop := c.boot.After(at)
	rang, stopped := make(chan struct{}, 1), make(chan struct{})
	go func() { // ends with the alarm, or when it is stopped
		for _, wait := range []func() <-chan struct{}{func() <-chan struct{} { return due }, c.running} {
			select {
			case <-wait():
			case <-stopped:
				return
			}
		}
		rang <- struct{}{}
	}()
	return rang, sync.OnceFunc(func() { stop(); close(stopped) })
}
