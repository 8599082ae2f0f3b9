package actor

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"time"
)

// begin runs init, publishes the child and handles its first messages.
func (c *cell) begin(b Behavior, args Args, timeout time.Duration) {
	growStack()
	c.label()
	returned := false
	defer func() {
		if !returned {
			c.exited()
		}
	}()
	c.start(b, args, timeout)
	returned = true
}

// growStack enlarges a new goroutine's stack in one step, while it has no frames to copy. Decoding the
// args would otherwise enlarge it several times.
//
//go:noinline
func growStack() {
	var frame [4 << 10]byte
	runtime.KeepAlive(&frame)
}

func (c *cell) start(b Behavior, args Args, timeout time.Duration) {
	if timeout > 0 {
		c.mu.Lock()
		m := c.extra()
		if c.is(starting) {
			m.deadline = c.pauses().Time().Add(timeout)
			m.timer = c.pauses().AfterFunc(timeout, func() { c.initTimeout(timeout) })
		}
		c.mu.Unlock()
	}
	failure := c.callInit(b, args)
	c.mu.Lock()
	switch {
	case !c.is(starting):
		if failure != nil && c.more.exit.Reason != Error {
			// An init that was interrupted by a stop request has not crashed.
			c.more.exit.Detail = "during init: " + failure.Detail
		}
		if failure != nil {
			c.advance(killed) // there is no state to terminate
		}
	case failure != nil:
		c.end(killed, *failure, context.Canceled)
	default:
		if c.more != nil && c.more.timer != nil {
			c.more.timer.Stop()
			c.more.timer, c.more.deadline = nil, time.Time{}
			if c.more.unused() {
				c.more = nil
			}
		}
		c.phase.Store(uint32(running))
		c.mu.Unlock()
		c.slot.sys.publish(c)
		c.batches(false)
		return
	}
	c.mu.Unlock()
	c.finish()
}

// callInit returns the exit of an init that has failed or panicked, or nil.
func (c *cell) callInit(b Behavior, args Args) (failure *Exit) {
	defer func() {
		if v := recover(); v != nil {
			failure = initFailure(fmt.Errorf("panic in init: %v\n%s", v, stackOfPanic()))
			failure.Cause = causePanic
		}
	}()
	if c.server = b.New(); c.server == nil {
		return initFailure(fmt.Errorf("behavior %q returned a nil server", b.Name()))
	}
	if t := tracer.Load(); t != nil {
		c.server = tracedServer{c.server, *t}
	}
	if err := c.server.Init(&c.ctx, args); err != nil {
		return initFailure(err)
	}
	if err := c.unsavedError(); err != nil {
		return initFailure(fmt.Errorf("the state was not saved: %w", err))
	}
	return nil
}

// exited handles runtime.Goexit in application code by finishing on a new goroutine.
func (c *cell) exited() {
	k := c.serving.Swap(nil)
	c.mu.Lock()
	if phase(c.phase.Load()) < killed {
		c.end(killed, Exit{Reason: Error, Detail: "actor called runtime.Goexit"}, context.Canceled)
	}
	c.mu.Unlock()
	if k != nil {
		k.answer(nil, ErrOutcomeUnknown)
	}
	go c.finish()
}

// initTimeout cancels an init that exceeded its timeout (S14a).
func (c *cell) initTimeout(limit time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.is(starting) {
		cause := "init did not return within " + limit.String()
		c.end(stopping, Exit{Reason: Error, Detail: cause, Cause: cause}, context.DeadlineExceeded)
		c.overdue()
	}
}

// finish runs Terminate, releases the incarnation's resources and reports its exit.
func (c *cell) finish() {
	c.mu.Lock()
	terminate, reason := c.is(stopping), c.more.exit.Reason
	c.mu.Unlock()
	if terminate {
		c.callTerminate(reason)
	}
	c.mu.Lock()
	c.cleanUp()
	rest := c.in
	c.in = nil
	m := c.more
	if m.timer != nil {
		m.timer.Stop()
	}
	c.advance(over)
	exit, owned := m.exit, m.owned
	m.owned = nil
	m.failDeferred()
	c.mu.Unlock()
	for o := range owned {
		o.end()
	}
	exit.Key, exit.Incarnation = c.slot.key, c.inc
	exit.Detail = c.mask(exit.Detail)
	if rest != nil {
		rest.releaseCredits()
		c.slot.sys.dropAll(rest.s)
	}
	c.slot.sys.ended(c, exit)
}

func (c *cell) callTerminate(reason Reason) {
	defer func() {
		if v := recover(); v != nil {
			c.stopAfterPanic(fmt.Sprintf("panic in terminate: %v\n%s", v, stackOfPanic()))
		}
	}()
	c.rescueTimers()
	if c.isEntity {
		c.group().deleteIfEmpty()
	}
	c.server.Terminate(&Context{cell: c}, reason)
}

// maxFrames bounds the stack of a panic.
const maxFrames = 32

// stackOfPanic returns the stack of the current panic, from its origin up to this package.
func stackOfPanic() string {
	pcs := make([]uintptr, maxFrames+16)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(1, pcs)])
	var b strings.Builder
	for seen, n := false, 0; n < maxFrames; {
		f, more := frames.Next()
		switch {
		case f.Function == "runtime.gopanic":
			seen = true
		case !seen || f.Function == "":
		case strings.HasPrefix(f.Function, "runtime.") && n == 0: // runtime frames above the panic site
		case strings.HasSuffix(f.Function, "(*cell).handle"), strings.HasSuffix(f.Function, "(*cell).callInit"),
			strings.HasSuffix(f.Function, "(*cell).callTerminate"), strings.HasSuffix(f.Function, "(*cell).callCleanup"),
			strings.HasSuffix(f.Function, "(*cell).runBackground"), strings.HasSuffix(f.Function, "(*group).runHandler"):
			return b.String()
		default:
			fmt.Fprintf(&b, "%s\n\t%s:%d\n", f.Function, f.File, f.Line)
			n++
		}
		if !more {
			break
		}
	}
	return b.String()
}
