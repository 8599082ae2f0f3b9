package actor

import (
	"context"
	"log/slog"
	"time"

	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/internal/host/pause"
)

// Context is passed to init and to every handler, and is valid for the life of the incarnation.
//
// It implements context.Context. Pass it, or a context derived from it, to the calls that a handler
// makes. It is canceled at the init timeout and when the incarnation crashes, is killed or loses
// its node's lease.
//
// In a graceful stop, the running handler and the queued messages have three quarters of the shutdown
// timeout before their Context is canceled; see [Context.Stopping]. The Context passed to Terminate
// lasts for the whole timeout.
type Context struct {
	cell *cell
	span *context.Context // from Tracer.Start, or nil; a pointer keeps cells small
}

// until returns the phase that cancels c. It is derived from c's address to keep cells small.
func (c *Context) until() phase {
	if c == &c.cell.ctx || c.span != nil {
		return stopping
	}
	return killed
}

// contextKey finds the actor that a context derives from: a *Context in a callback, or a *cell in a
// background goroutine. They share one key because every message pays for the lookup.
type contextKey = reqctx.SenderKey

// Self returns a ref to this child. Use PinnedTo(c.Incarnation()) to address only this incarnation.
// Casts that the actor sends to itself during init are handled after init returns.
func (c *Context) Self() Ref { return c.cell.slot.ref(0) }

// Incarnation returns the fencing token of this incarnation.
func (c *Context) Incarnation() Incarnation { return c.cell.inc }

// ScheduledAt returns the time for which this run was scheduled, in UTC. It is the same for all attempts,
// however late they start. A manual run has the time of its request. The result is zero if the child has
// no schedule.
func (c *Context) ScheduledAt() time.Time {
	c.cell.mu.Lock()
	defer c.cell.mu.Unlock()
	if m := c.cell.more; m != nil && m.scheduledAt != nil {
		return *m.scheduledAt
	}
	return time.Time{}
}

// Node returns the name of the local node.
func (c *Context) Node() string { return c.cell.slot.sys.o.Node }

// Logger returns the node's logger with the attributes supervisor, child and incarnation.
func (c *Context) Logger() *slog.Logger {
	sl := c.cell.slot
	return sl.sys.o.Logger.With("supervisor", sl.key.Supervisor, "child", sl.key.Child, "incarnation", uint64(c.cell.inc))
}

// Ref returns a ref to a child, bound to the local node.
func (c *Context) Ref(supervisor, child string) Ref {
	return c.cell.slot.sys.Ref(supervisor, child)
}

// Bind binds a ref that the application has decoded, or created with [RefTo], to the local node. A bound ref can
// be compared with == and used with any context. The refs in messages, arguments and checkpoints arrive bound.
func (c *Context) Bind(r Ref) Ref { return c.cell.slot.sys.Bind(r) }

// Stop stops the incarnation when the current handler returns, with reason normal if err is nil and
// reason error otherwise. Queued casts are dropped and counted as lost; queued calls wait for the
// next incarnation. Calling Stop in init fails the start.
func (c *Context) Stop(err error) {
	if err != nil {
		c.cell.stopSelf(Error, text(err))
		return
	}
	c.cell.stopSelf(Normal, "")
}

// Stopping returns a channel that is closed as soon as the incarnation begins to stop. A handler that
// waits indefinitely should return then, so that the rest of the mailbox can be handled.
func (c *Context) Stopping() <-chan struct{} { return c.cell.done(draining) }

// CallerDeadline returns the time at which the caller of the running call handler stops waiting. It
// reports false in other callbacks, after [Later], and if the call has no timeout. c itself is not
// canceled at that time, so that a handler is not cut off halfway unless it chooses to be:
//
//	if deadline, ok := c.CallerDeadline(); ok {
//		ctx, cancel = context.WithDeadline(c, deadline)
//	}
func (c *Context) CallerDeadline() (deadline time.Time, ok bool) {
	c.cell.mu.Lock() // a kill would complete and recycle the call
	defer c.cell.mu.Unlock()
	k, limit := c.cell.serving.Load(), c.cell.slot.sys.o.CallTimeout
	switch {
	case k == nil:
		return time.Time{}, false
	case !k.deadline.IsZero():
		return k.deadline, true
	case k.by != nil || limit <= 0:
		return time.Time{}, false
	case !k.relayed.IsZero():
		return c.cell.pauses().Real(k.relayed.Add(limit - pause.ReplyMargin)), true
	case k.expires.Load() == 0: // the caller is about to start its timer
		return time.Now().Add(limit), true
	}
	return c.cell.pauses().Real(epoch.Add(time.Duration(k.expires.Load()))), true
}

// Done implements context.Context.
func (c *Context) Done() <-chan struct{} { return c.cell.done(c.until()) }

// Err implements context.Context.
func (c *Context) Err() error { return c.cell.err(c.until()) }

// Deadline implements context.Context. Only init has a deadline; see also
// [Context.CallerDeadline].
func (c *Context) Deadline() (time.Time, bool) { return c.cell.initDeadline() }

// Value implements context.Context.
func (c *Context) Value(key any) any {
	if _, ok := key.(contextKey); ok {
		return c
	}
	if c.span != nil {
		return (*c.span).Value(key)
	}
	return c.cell.behavior.labels.Value(key)
}

var _ context.Context = (*Context)(nil)
