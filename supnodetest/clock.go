package supnodetest

import (
	"sync"

	"github.com/supnode/supnode/node/clock"
)

// pausable is a clock whose timers are delayed while it is paused, as in a stopped process.
type pausable struct {
	boot *clock.BootClock

	mu      sync.Mutex    // guards resumed
	resumed chan struct{} // closed while the clock runs
}

func newPausable() (*pausable, error) {
	boot, err := clock.Boot()
	if err != nil {
		return nil, err
	}
	resumed := make(chan struct{})
	close(resumed)
	return &pausable{boot: boot, resumed: resumed}, nil
}

func (c *pausable) close() { c.boot.Close() }

func (c *pausable) pause() {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.resumed:
		c.resumed = make(chan struct{})
	default:
	}
}

func (c *pausable) resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.resumed:
	default:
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
