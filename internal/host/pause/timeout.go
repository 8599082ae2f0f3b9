package pause

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"
)

// MinRearm keeps a timer that is nearly due from spinning while the clock is held.
const MinRearm = time.Millisecond

// ReplyMargin is how much earlier than its caller a relayed call times out, so that the caller learns the cause.
const ReplyMargin = 100 * time.Millisecond

// Time returns time.Now minus all pauses so far.
func (c *Clock) Time() time.Time {
	if c == nil {
		return time.Now()
	}
	return c.start.Add(c.read().running)
}

// Since is like time.Since for a result of Time.
func (c *Clock) Since(t time.Time) time.Duration {
	if c == nil {
		return time.Since(t)
	}
	return c.Time().Sub(t)
}

// Real returns the time at which Time reaches t, unless there is another pause.
func (c *Clock) Real(t time.Time) time.Time {
	if c == nil {
		return t
	}
	now := time.Now() // its wall time, unlike that of t, includes the sleep of the host
	return now.Add(-c.Since(t))
}

// Timer is a pending call of AfterFunc.
type Timer interface{ Stop() bool }

// AfterFunc is like time.AfterFunc, but does not count pauses.
func (c *Clock) AfterFunc(d time.Duration, f func()) Timer {
	if c == nil {
		return time.AfterFunc(d, f)
	}
	now := c.Now()
	return c.newTimer(now+min(int64(d), math.MaxInt64-now), f)
}

type timer struct {
	mu    sync.Mutex // guards the fields below
	inner *time.Timer
	over  bool // it has fired or was stopped
}

func (c *Clock) newTimer(at int64, f func()) *timer {
	t := new(timer)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.inner = time.AfterFunc(time.Duration(at-c.Now()), func() {
		if left := time.Duration(at - c.Now()); left > 0 {
			t.rearm(left)
		} else if t.Stop() {
			f()
		}
	})
	return t
}

func (t *timer) rearm(left time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.over {
		t.inner.Reset(max(left, MinRearm))
	}
}

func (t *timer) Stop() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	pending := !t.over
	t.over = true
	t.inner.Stop()
	return pending
}

// WithTimeout is like context.WithTimeout, but does not count pauses. Unless c is nil, the end of the
// timeout is unknown, so the result has only the Deadline of its parent.
func (c *Clock) WithTimeout(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if c == nil {
		return context.WithTimeout(parent, d)
	}
	ended, cancel := context.WithCancelCause(parent)
	t := c.AfterFunc(d, func() { cancel(errExpired) })
	return timeoutContext{parent, ended}, func() {
		t.Stop()
		cancel(nil)
	}
}

var errExpired = errors.New("the timeout has expired")

// timeoutContext takes its values from the parent. Through those of ended, a derived context would
// bypass Err and report a cancellation.
type timeoutContext struct {
	context.Context
	ended context.Context
}

func (t timeoutContext) Done() <-chan struct{} { return t.ended.Done() }

func (t timeoutContext) Err() error {
	err := t.ended.Err()
	if err != nil && context.Cause(t.ended) == errExpired {
		return context.DeadlineExceeded
	}
	return err
}
