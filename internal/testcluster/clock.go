package testcluster

import (
	"context"
	"sync"
	"time"

	"github.com/supnode/supnode/node/clock"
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
	gate
}

func newPausable(w *wall) (*pausable, error) {
	boot, err := clock.Boot()
	return &pausable{boot: boot, wall: w}, err
}

func (c *pausable) close() { c.boot.Close() }

// Now implements clock.Clock.
func (c *pausable) Now() int64 { return c.boot.Now() }

// After implements clock.Clock.
func (c *pausable) After(at int64) (<-chan struct{}, func()) {
	due, stop := c.boot.After(at)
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
