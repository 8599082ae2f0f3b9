package courier

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/actors/wire"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/rpc"
)

// message is a message on its way to a child.
type message struct {
	to    actor.Ref
	typ   string
	trace string
	chain []actorhost.Hop
	value
	deadline time.Time // for calls; zero = only the context's

	of     actor.Message // the message to encode
	buffer *[]byte       // backs value.wire; nil if value is already encoded
	sent   bool          // the last attempt of a call may have reached a node
	wait   *pendingCall  // reusable state of the previous attempt, or nil
}

// buffers is a pool of encoding buffers.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

func (m *message) release() {
	if cap(*m.buffer) <= keepBuffer {
		buffers.Put(m.buffer)
	}
	if m.wait != nil {
		m.wait.release()
	}
}

func (m *message) isOverdue() bool { return !m.deadline.IsZero() && time.Now().After(m.deadline) }

// write encodes the value, unless it is encoded already.
func (m *message) write(l *peerConn) (err error) {
	if m.buffer != nil {
		m.wire, err = m.of.Append((*m.buffer)[:0])
		*m.buffer = m.wire
	}
	if n := max(len(m.wire), len(m.json)); err == nil && n > MaxValue {
		err = errors.New(tooLong(n))
	}
	if err != nil {
		err = &actor.MessageError{Node: string(l.c.node), Key: m.to.Key(), Type: m.typ, Err: err}
	}
	return err
}

// Cast implements actor.Router.
func (c *Courier) Cast(ctx context.Context, to actor.Ref, m actor.Message) error {
	buffer := buffers.Get().(*[]byte)
	_, inc := to.Aim()
	if r := c.known(&to); r != nil && m.Trace() == "" && !c.refusing.Load() && (inc == 0 || inc == r.at.Incarnation) {
		value, err := m.Append((*buffer)[:0])
		*buffer = value
		if err == nil && r.peerConn.castFast(r, m.Type(), inc, value) {
			buffers.Put(buffer)
			return nil
		}
	}
	post := message{to: to, typ: m.Type(), trace: m.Trace(), of: m, buffer: buffer}
	defer post.release()
	return c.cast(ctx, &post)
}

// CastJSON casts a JSON message to a child on any node. It returns the errors of CastMessage.Cast.
// An invalid type or value is reported only for a local child.
func (c *Courier) CastJSON(ctx context.Context, to actor.Ref, in actor.Incoming) error {
	for {
		err := c.system.CastJSON(to, in)
		if !notHere(err) {
			return err
		}
		err = c.cast(ctx, &message{to: c.system.Bind(to), typ: in.Type, trace: in.Trace, value: valueOf(in)})
		if !errors.Is(err, actor.ErrHere) {
			return err
		}
	}
}

// notHere reports whether a local delivery failed because the incarnation is not on this node.
func notHere(err error) bool { return err == actor.ErrGone || err == actor.ErrStale }

// valueOf returns the value of a message that is already encoded.
func valueOf(in actor.Incoming) value {
	if in.Wire != nil {
		return value{wire: in.Wire}
	}
	return value{json: append([]byte{}, in.Value...)}
}

// cast queues a cast for the child's node. If the location is outdated, it tries a newer one.
func (c *Courier) cast(ctx context.Context, m *message) (err error) {
	var not actor.Incarnation
	for {
		if c.refusing.Load() {
			return c.dir.ClosedErr()
		}
		r, previous := c.current(&m.to, not), err
		if r == nil {
			switch r, err = c.ask(ctx, m.to, not); {
			case err == nil:
			case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
				return fmt.Errorf("%w: %w", actor.ErrNoNode, err)
			case errors.Is(previous, actor.ErrNoNode) && err != actor.ErrHere:
				return previous
			default:
				return err
			}
		}
		if _, inc := m.to.Aim(); inc != 0 && inc != r.at.Incarnation {
			return actor.ErrStale
		}
		if err := m.write(r.peerConn); err != nil {
			return err
		}
		if err = r.peerConn.cast(ctx, r, m); err != errNotRunning && !errors.Is(err, actor.ErrNoNode) {
			return err
		}
		not = r.at.Incarnation
		c.dir.Missed(m.to.Key(), not)
	}
}

// Call implements actor.Router.
func (c *Courier) Call(ctx context.Context, to actor.Ref, m actor.Message, chain []actorhost.Hop, reply any) error {
	deadline, _ := ctx.Deadline()
	return c.call(ctx, deadline, to, m, chain, reply)
}

// CallWithin implements actor.Timekeeper.
func (c *Courier) CallWithin(
	ctx context.Context, limit time.Duration, to actor.Ref, m actor.Message, chain []actorhost.Hop, reply any,
) error {
	return c.call(ctx, time.Now().Add(limit), to, m, chain, reply)
}

func (c *Courier) call(ctx context.Context, deadline time.Time, to actor.Ref, m actor.Message, chain []actorhost.Hop, reply any) error {
	post := message{to: to, typ: m.Type(), trace: m.Trace(), chain: chain, deadline: deadline, of: m, buffer: buffers.Get().(*[]byte)}
	defer post.release()
	a, err := c.deliver(ctx, &post)
	if err != nil {
		return err
	}
	if a.json != nil {
		err = json.Unmarshal(a.json, reply)
	} else {
		err = wire.Read(a.wire, reply)
	}
	if err != nil {
		return &actor.MessageError{
			Node: string(c.node), Key: to.Key(), Type: m.Type(), Answer: true,
			Err: fmt.Errorf("cannot decode the reply into %T: %w", reply, err),
		}
	}
	return nil
}

// CallJSON calls a child on any node with a JSON message. ctx must have a deadline. It returns the
// errors of CallMessage.Call.
func (c *Courier) CallJSON(ctx context.Context, to actor.Ref, in actor.Incoming) (json.RawMessage, error) {
	to = c.system.Bind(to)
	deadline, _ := ctx.Deadline()
	for {
		d, err := c.system.Deliver(deadline, to, in)
		if err == nil {
			raw, err := d.Wait(ctx)
			if !actor.Undelivered(err) {
				return raw, err
			}
		} else if !notHere(err) {
			return nil, err
		}
		m := &message{to: to, typ: in.Type, trace: in.Trace, chain: in.Chain, deadline: deadline, value: valueOf(in)}
		a, err := c.deliver(ctx, m)
		switch {
		case errors.Is(err, actor.ErrHere):
		case err != nil && !m.sent:
			return nil, neverSent{err}
		case in.Wire != nil:
			return a.wire, err
		default:
			return a.json, err
		}
	}
}

// neverSent marks the error of a call that never left this node.
type neverSent struct{ error }

func (e neverSent) Unwrap() error { return e.error }

// HadNoEffect reports whether an error of CallJSON proves that no handler saw the call.
func HadNoEffect(err error) bool {
	if errors.As(err, new(*actor.HandlerError)) {
		return false
	}
	none, ok := errors.AsType[*actor.NoAnswerError](err)
	return ok && !none.Begun || errors.As(err, new(neverSent))
}

// deliver locates the child and sends the call, retrying until a node accepts it. It returns
// ErrHere if the child runs locally.
func (c *Courier) deliver(ctx context.Context, m *message) (a answer, err error) {
	var not actor.Incarnation // known to have exited
	for {
		if m.sent = false; c.refusing.Load() {
			return a, c.dir.ClosedErr()
		}
		r := c.current(&m.to, not)
		if r == nil {
			if _, has := ctx.Deadline(); !has && !m.deadline.IsZero() { // only the slow path needs a timer
				var cancel context.CancelFunc
				ctx, cancel = context.WithDeadline(ctx, m.deadline)
				defer cancel()
			}
			if c.blockedInTransition(ctx, m) {
				return a, actor.ErrDeadlock
			}
			if r, err = c.find(ctx, m.to, not); err != nil {
				return a, err
			}
		}
		if _, pinned := m.to.Aim(); pinned != 0 && pinned != r.at.Incarnation {
			return a, actor.ErrStale
		}
		if err := m.write(r.peerConn); err != nil {
			return a, err
		}
		a, err = r.peerConn.call(ctx, r, m)
		m.sent = !errors.Is(err, errUnsent)
		switch {
		case !m.sent:
			if !m.isOverdue() && !poll.Sleep(ctx, retryEvery) {
				return a, timeoutError(ctx, err)
			}
			if m.isOverdue() {
				return a, fmt.Errorf("%w: %w", actor.ErrTimeout, err)
			}
		case err != nil:
			return a, err
		case a.verdict == rpc.VerdictUndelivered:
			not = max(not, r.at.Incarnation)
			c.dir.Missed(m.to.Key(), r.at.Incarnation)
		default:
			return a, a.err(r.at.Node, m.to.Key(), m.typ)
		}
	}
}
