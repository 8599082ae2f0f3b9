package actor

import (
	"time"
)

// A graceful stop first drains the mailbox. The actor rejects new messages, except casts from its
// own handlers and casts already in transit, and handles those it has accepted. The last quarter
// of the shutdown timeout is reserved for Terminate.

const (
	// maxTransitWait limits how long a stop waits for other nodes to release their reservations.
	maxTransitWait = time.Second
	// transitSteps divides that wait, so that a pause of this process uses up only one step. The casts
	// that arrived during the pause are then still read.
	transitSteps = 10
	// maxDrain limits the drain if there is no shutdown timeout, since an actor that keeps casting
	// to itself never empties its mailbox.
	maxDrain = time.Minute
)

// limitDrain sets the deadlines of the drain for a shutdown timeout. mu is held.
func (c *cell) limitDrain(timeout time.Duration) {
	transit, limit := maxTransitWait, maxDrain
	if timeout > 0 {
		transit, limit = min(transit, timeout/4), timeout-timeout/4
	}
	c.awaitTransit(transitSteps, transit/transitSteps)
	c.duringDrain(limit, func() { c.advance(stopping) })
}

// awaitTransit stops waiting for casts in transit after some steps of the given length. mu is held.
func (c *cell) awaitTransit(steps int, length time.Duration) {
	switch {
	case steps == 0:
		c.advance(drainingRest)
	case c.is(draining):
		c.duringDrain(length, func() { c.awaitTransit(steps-1, length) })
	}
}

// duringDrain calls f with mu held after d, unless the drain ends first. mu is held.
func (c *cell) duringDrain(d time.Duration, f func()) {
	timer := c.pauses().AfterFunc(d, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		f()
	})
	c.more.drainTimers = append(c.more.drainTimers, timer)
}

// drained reports whether an empty mailbox completes the drain. mu is held.
func (c *cell) drained() bool {
	return (c.is(drainingRest) || c.is(draining) && len(c.more.reservations) == 0) && !c.awaitsReply()
}

// awaitsReply reports whether the drain must wait for background work to answer a deferred call.
// mu is held.
func (c *cell) awaitsReply() bool {
	m := c.more
	return m != nil && m.background > 0 && len(m.deferred) > 0
}

// drainExpired reports whether a graceful stop has canceled the context of the handlers.
func (c *cell) drainExpired() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.is(stopping) && c.more.exit.Reason == Shutdown
}

// lastPhaseForBackground returns the last phase in which background work may cast to the actor.
// Unless a reply depends on it, a busy producer must not prolong the drain.
func (c *cell) lastPhaseForBackground() phase {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.awaitsReply() {
		return drainingRest
	}
	return running
}

// resumeDrain continues a drain whose last obstacle may have gone. mu is held.
func (c *cell) resumeDrain() {
	if c.drained() {
		c.schedule()
	}
}

// handlerContext returns the context for the next handler, or nil if no more handlers may run.
func (c *cell) handlerContext() *Context {
	switch phase(c.phase.Load()) {
	case running, draining, drainingRest:
		return &c.ctx
	}
	return nil
}

// reservation is a remote node's permission to cast to an incarnation.
type reservation struct{ revoke func() }

// Reserve announces casts to the running incarnation, so that a graceful stop waits for those in
// transit. revoke is called when the incarnation starts to stop, and must not block or call the
// System. The caller calls release once it has posted its last cast. If the child is not running,
// inc is 0.
func (r *Room) Reserve(revoke func()) (inc Incarnation, release func()) {
	c := r.slot.cell.Load()
	if c == nil {
		return 0, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.is(running) {
		return 0, nil
	}
	m, x := c.extra(), &reservation{revoke}
	if m.reservations == nil {
		m.reservations = map[*reservation]struct{}{}
	}
	m.reservations[x] = struct{}{}
	return c.inc, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(m.reservations, x)
		c.resumeDrain()
	}
}
