package clock

import (
	"sync"
	"time"
)

// Clock is a monotonic clock with alarms.
type Clock interface {
	// Now returns the current time in nanoseconds.
	Now() int64
	// After returns a channel that receives one value when the clock reaches at. It is never
	// closed. stop releases the alarm and may be called more than once.
	After(at int64) (fired <-chan struct{}, stop func())
}

// Timed is a Clock backed by package time, for use with testing/synctest. It ignores suspend.
type Timed struct{ start time.Time }

// NewTimed returns a Timed clock that starts at one second.
func NewTimed() *Timed { return &Timed{start: time.Now().Add(-time.Second)} }

// Now implements Clock.
func (c *Timed) Now() int64 { return int64(time.Since(c.start)) }

// After implements Clock.
func (c *Timed) After(at int64) (<-chan struct{}, func()) {
	fired := make(chan struct{}, 1)
	t := time.AfterFunc(time.Duration(at-c.Now()), func() { fired <- struct{}{} })
	return fired, func() { t.Stop() }
}

// Fake is a Clock that tests advance manually.
type Fake struct {
	mu     sync.Mutex // guards now and alarms
	now    int64
	alarms alarms
}

// NewFake returns a Fake clock set to now.
func NewFake(now int64) *Fake { return &Fake{now: now} }

// Now implements Clock.
func (c *Fake) Now() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

// After implements Clock.
func (c *Fake) After(at int64) (<-chan struct{}, func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := c.alarms.add(at)
	c.alarms.fire(c.now)
	return a.fired, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.alarms.remove(a)
	}
}

// Set advances the clock to now and fires due alarms.
func (c *Fake) Set(now int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = max(c.now, now)
	c.alarms.fire(c.now)
}

// Advance moves the clock by d.
func (c *Fake) Advance(d time.Duration) { c.Set(c.Now() + int64(d)) }

// Next returns the deadline of the earliest pending alarm.
func (c *Fake) Next() (at int64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.alarms.next()
}
