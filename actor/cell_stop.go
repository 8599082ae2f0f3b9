package actor

import (
	"context"
	"time"
)

// stopSelf stops the incarnation after the current handler returns.
func (c *cell) stopSelf(r Reason, detail string) { c.stopWith(Exit{Reason: r, Detail: detail}) }

func (c *cell) stopAfterPanic(detail string) {
	c.stopWith(Exit{Reason: Error, Detail: detail, Cause: causePanic})
}

func (c *cell) stopWith(e Exit) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch phase(c.phase.Load()) {
	case starting:
		if e.Reason == Normal {
			e.Detail = "Stop was called during init"
		}
	case running:
	case draining, drainingRest, stopping:
		c.advance(stopping)
		if e.Reason == Error && c.more.exit.Reason != Error { // a failure during shutdown
			c.more.exit.Reason, c.more.exit.Detail, c.more.exit.Cause = e.Reason, e.Detail, e.Cause
		}
		return
	default:
		return
	}
	c.end(stopping, e, context.Canceled)
	if d := c.grace.span(); d > 0 {
		c.more.killAt = c.pauses().Time().Add(d)
		c.more.timer = c.pauses().AfterFunc(d, func() { c.kill(killedFor("Terminate did not return within " + d.String())) })
	}
}

// DefaultTerminate is the default shutdown timeout of an actor that stops itself.
const DefaultTerminate = 5 * time.Second

// grace is a timeout in tenths of a second, compact enough for an idle cell.
type grace uint16

const (
	tenth             = 100 * time.Millisecond
	unlimited   grace = 1<<16 - 1
	largestSpan       = time.Duration(unlimited-1) * tenth
)

func graceOf(d time.Duration) grace {
	switch {
	case d == 0:
		d = DefaultTerminate
	case d < 0 || d > largestSpan:
		return unlimited
	}
	return grace((d + tenth - 1) / tenth)
}

// span returns the timeout, or 0 if it is unlimited.
func (g grace) span() time.Duration {
	if g == unlimited {
		return 0
	}
	return time.Duration(g) * tenth
}

// stop asks the incarnation to stop and kills it after timeout (0: immediately, negative: never).
// If it is called twice, the earlier deadline applies.
func (c *cell) stop(timeout time.Duration) {
	if timeout == 0 {
		c.kill(Exit{Reason: Killed, Detail: "stopped immediately"})
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch phase(c.phase.Load()) {
	case starting:
		c.end(stopping, Exit{Reason: Shutdown}, context.Canceled)
	case running:
		c.end(draining, Exit{Reason: Shutdown}, context.Canceled)
	case killed, over:
		return
	}
	m, at := c.more, c.pauses().Time().Add(timeout)
	if !m.killAt.IsZero() && (timeout < 0 || !at.Before(m.killAt)) {
		return
	}
	if !c.is(stopping) {
		c.limitDrain(timeout)
	}
	if timeout < 0 {
		return
	}
	m.killAt = at
	if m.timer != nil {
		m.timer.Stop()
	}
	m.timer = c.pauses().AfterFunc(timeout, func() { c.kill(killedFor("did not stop within " + timeout.String())) })
}

// kill stops the incarnation without calling Terminate. Go cannot interrupt a running handler, so
// its context is canceled and the exit is reported only when it returns (S14).
func (c *cell) kill(e Exit) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if phase(c.phase.Load()) >= killed {
		return
	}
	if m := c.more; m != nil && m.cleaningUp && m.background == 0 {
		e = m.exit // a slow cleanup must not make a finished job run again
	}
	c.end(killed, e, context.Canceled)
	if k := c.serving.Swap(nil); k != nil {
		k.answer(nil, ErrOutcomeUnknown)
	}
	c.more.failDeferred()
}

// end moves the incarnation to draining, stopping or killed and unpublishes it. mu is held.
func (c *cell) end(p phase, e Exit, cause error) {
	m := c.extra()
	c.slot.cell.CompareAndSwap(c, nil)
	e.InitFailed = c.is(starting) || m.exit.InitFailed
	if m.exit.Reason != Error {
		m.exit = e
	}
	if m.cause == nil {
		m.cause = cause
	}
	if c.is(running) {
		for x := range m.reservations {
			x.revoke()
		}
	}
	m.idle.stop()
	if m.timer != nil {
		m.timer.Stop()
		m.timer = nil
	}
	if p == killed {
		c.overdue()
	}
	c.advance(p)
}

// advance moves a stopping incarnation forward to p and cancels the contexts that end there. mu is
// held.
func (c *cell) advance(p phase) {
	if p <= phase(c.phase.Load()) {
		return
	}
	c.phase.Store(uint32(p))
	for q := draining; q <= min(p, killed); q++ {
		closeOnce(&c.more.done[q-draining])
	}
	if p >= stopping {
		for _, t := range c.more.drainTimers {
			t.Stop()
		}
	}
	c.schedule()
}

// schedule makes sure that a goroutine is working on the cell. mu is held.
func (c *cell) schedule() {
	if !c.busy {
		c.busy = true
		go c.work(envelope{})
	}
}

// overdue starts the timer that reports a hung incarnation. mu is held.
func (c *cell) overdue() {
	c.more.killed = time.Now()
	if w := c.slot.sys.o.Watch; w != nil && (c.busy || c.more.background > 0) {
		c.more.timer = c.pauses().AfterFunc(HangAfter, func() {
			if !c.is(over) {
				w.Hanging(c.slot.key, c.inc)
			}
		})
	}
}

var closedChannel = func() chan struct{} { ch := make(chan struct{}); close(ch); return ch }()

// closeOnce closes a channel that may not exist yet.
func closeOnce(ch *chan struct{}) {
	if *ch == nil {
		*ch = closedChannel
	} else if *ch != closedChannel {
		close(*ch)
		*ch = closedChannel
	}
}

// done implements Done for a context that is canceled in the given phase.
func (c *cell) done(until phase) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.doneChannel(until)
}

// doneChannel is like done, but mu is held.
func (c *cell) doneChannel(until phase) <-chan struct{} {
	ch := &c.extra().done[until-draining]
	if *ch == nil {
		*ch = make(chan struct{})
	}
	return *ch
}

// err implements Err for a context that is canceled in the given phase.
func (c *cell) err(until phase) error {
	if phase(c.phase.Load()) < until {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.extra(); m.cause != nil {
		return m.cause
	}
	return context.Canceled
}

func (c *cell) initDeadline() (time.Time, bool) {
	if !c.is(starting) {
		return time.Time{}, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.more == nil || !c.is(starting) || c.more.deadline.IsZero() {
		return time.Time{}, false
	}
	return c.pauses().Real(c.more.deadline), true
}
