package clock

import (
	"sync"
)

// BootClock is a Clock backed by CLOCK_BOOTTIME. Its alarms share one kernel timer.
type BootClock struct {
	timer *bootTimer
	done  chan struct{}

	mu     sync.Mutex // guards alarms, armed and closed
	alarms alarms
	armed  int64 // the instant that the timer is set to; 0 = none
	closed bool
}

// Boot opens the clock. Close releases it.
func Boot() (*BootClock, error) {
	timer, err := newBootTimer()
	if err != nil {
		return nil, err
	}
	c := &BootClock{timer: timer, done: make(chan struct{})}
	go c.run()
	return c, nil
}

// Close stops the clock's goroutine. Pending alarms never fire, but Now still works.
func (c *BootClock) Close() error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	err := c.timer.close()
	<-c.done
	return err
}

// Now implements Clock.
func (c *BootClock) Now() int64 { return sinceBoot() }

// After implements Clock.
func (c *BootClock) After(at int64) (<-chan struct{}, func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := c.alarms.add(at)
	c.arm()
	return a.fired, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.alarms.remove(a)
	}
}

// arm fires due alarms and sets the timer to the next one. A removed alarm causes a harmless early
// wakeup.
func (c *BootClock) arm() {
	c.alarms.fire(c.Now())
	at, ok := c.alarms.next()
	if !ok || c.closed || c.armed == at {
		return
	}
	c.armed = at
	c.timer.set(at)
}

func (c *BootClock) run() {
	defer close(c.done)
	for c.timer.wait() {
		c.mu.Lock()
		c.armed = 0
		c.arm()
		c.mu.Unlock()
	}
}
