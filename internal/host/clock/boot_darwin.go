package clock

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// pollInterval bounds how late an alarm fires after suspend, during which Go timers stop.
const pollInterval = 100 * time.Millisecond

// bootTimer polls the clock.
type bootTimer struct {
	mu     sync.Mutex // guards at and closed
	at     int64      // 0 = not set
	closed bool
	change chan struct{} // signals a set or close; capacity 1
}

func newBootTimer() (*bootTimer, error) { return &bootTimer{change: make(chan struct{}, 1)}, nil }

// set sets the deadline.
func (t *bootTimer) set(at int64) { t.alter(func() { t.at = at }) }

func (t *bootTimer) close() error {
	t.alter(func() { t.closed = true })
	return nil
}

func (t *bootTimer) alter(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
	select {
	case t.change <- struct{}{}:
	default:
	}
}

// wait returns true when the timer fires and false when it is closed.
func (t *bootTimer) wait() bool {
	for {
		t.mu.Lock()
		at, closed := t.at, t.closed
		left := time.Duration(at - sinceBoot())
		due := at != 0 && left <= 0
		if due {
			t.at = 0
		}
		t.mu.Unlock()
		switch {
		case closed:
			return false
		case due:
			return true
		case at == 0:
			<-t.change
			continue
		}
		poll := time.NewTimer(min(left, pollInterval))
		select {
		case <-t.change:
		case <-poll.C:
		}
		poll.Stop()
	}
}

// sinceBoot reads CLOCK_MONOTONIC, which advances during sleep on macOS.
func sinceBoot() int64 {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		panic("clock: CLOCK_MONOTONIC cannot be read: " + err.Error())
	}
	return t.Nano()
}
