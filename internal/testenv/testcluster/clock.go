package testcluster

import (
	"context"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/host/clock"
	"github.com/supnode/supnode/internal/testenv/bubble"
)

// Advance moves the wall clock of all nodes forward by d.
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

// ExpireTimers ends the goroutines of stopped nodes that still wait for a timer, such as Raft's backoff. Virtual
// time stops with its test, so they would count as a deadlock. In real time, it does nothing.
func ExpireTimers() {
	if bubble.Inside() {
		time.Sleep(time.Minute)
	}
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
	base clock.Clock
	*wall
	gate
}

func newPausable(w *wall) (*pausable, error) {
	if bubble.Inside() {
		return &pausable{base: clock.NewTimed(), wall: w}, nil
	}
	boot, err := clock.Boot()
	return &pausable{base: boot, wall: w}, err
}

func (c *pausable) close() {
	if boot, ok := c.base.(*clock.BootClock); ok {
		boot.Close()
	}
}

// Now implements clock.Clock.
func (c *pausable) Now() int64 { return c.base.Now() }

// After implements clock.Clock.
func (c *pausable) After(at int64) (<-chan struct{}, func()) {
	due, stop := c.base.After(at)
	rang := make(chan struct{}, 1)
	ctx, cancel := context.WithCancel(context.Background())
	go func() { // ends with the alarm, or when it is stopped
		select {
		case <-due:
			if c.wait(ctx) == nil {
				rang <- struct{}{}
			}
		case <-ctx.Done():
		}
	}()
	return rang, sync.OnceFunc(func() { stop(); cancel() })
}
