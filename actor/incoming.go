package actor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/pprof"
	"time"

	"github.com/supnode/supnode/internal/actors/wire"
)

// Incoming is an encoded message from another node or the HTTP API.
type Incoming struct {
	Type  string
	Value json.RawMessage
	Chain []Hop // blocked callers, nearest first, including the sender
	// Wire replaces Value with the output of Message.Append. The reply uses the same encoding.
	Wire []byte
	// Incarnation, if nonzero, pins a message that is addressed by key rather than by Ref.
	Incarnation Incarnation
	Trace       string // from Message.Trace
}

// CallJSON calls a local child with a JSON message and returns the JSON reply. It returns the same
// errors as CallMessage.Call.
func (s *System) CallJSON(ctx context.Context, to Ref, in Incoming) (json.RawMessage, error) {
	sl := s.slot(to.Key())
	deadline, ok := ctx.Deadline()
	if !ok && s.o.CallTimeout > 0 {
		deadline = time.Now().Add(s.o.CallTimeout)
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	for {
		d, err := s.Deliver(deadline, to, in)
		if err == nil {
			var raw json.RawMessage
			raw, err = d.Wait(ctx)
			if !errors.Is(err, errUndelivered) {
				return raw, err
			}
		} else if err != ErrGone {
			return nil, err
		}
		if err := s.await(ctx, deadline, sl); err != nil {
			return nil, err
		}
	}
}

// Asker receives the replies to incoming calls. Answered runs on the actor's goroutine and must not
// block or call the System.
//
// Deprecated: Only the runtime of a node needs this type.
type Asker interface {
	Answered(id uint64, value []byte, isJSON bool, err error)
}

// Delivered is a call queued for a local child.
//
// Deprecated: Only the runtime of a node needs this type.
type Delivered struct {
	s    *System
	call *call
	wait uint64 // call.state when it was queued
}

// Deliver queues an incoming call without waiting for the reply, which preserves its order relative
// to other messages. The call is skipped if it has not started by a nonzero deadline. ErrGone means
// that the child is not running locally. After any error the call has had no effect.
func (s *System) Deliver(deadline time.Time, to Ref, in Incoming) (Delivered, error) {
	d, turn, err := s.DeliverFor(nil, 0, deadline, to, in)
	turn.Start()
	return d, err
}

// Turn is the obligation to process a mailbox that was idle. Its holder must call Start or Run.
//
// Deprecated: Only the runtime of a node needs this type.
type Turn struct {
	cell  *cell
	first envelope // what found the cell idle; if it is a call, it is not in the mailbox and precedes it
}

// None reports whether there is nothing to run.
func (t Turn) None() bool { return t.cell == nil }

// Start processes the mailbox on another goroutine.
func (t Turn) Start() {
	if t.cell != nil {
		t.cell.slot.sys.workers.work(t)
	}
}

// Run processes the mailbox on the calling goroutine. The actor may block or call runtime.Goexit.
func (t Turn) Run() {
	t.cell.work(t.first)
	pprof.SetGoroutineLabels(context.Background())
}

// DeliverFor is like Deliver, but passes the reply to by. The caller must run the returned Turn.
func (s *System) DeliverFor(by Asker, id uint64, deadline time.Time, to Ref, in Incoming) (Delivered, Turn, error) {
	sl, ch := s.slotOf(to), chainOf(in.Chain)
	if ch != nil && ch.blocks(sl.current()) {
		return Delivered{}, Turn{}, ErrDeadlock
	}
	c, err := sl.runs(to.Incarnation())
	if err != nil {
		return Delivered{}, Turn{}, err
	}
	m, err := s.decode(c, in, true)
	if err != nil {
		return Delivered{}, Turn{}, err
	}
	k := s.calls.get(deadline, ch)
	k.form, k.typ, k.by, k.id = asJSON, in.Type, by, id
	if in.Wire != nil {
		k.form = asWire
	}
	if s.pauses != nil {
		k.relayed = s.pauses.Time()
	}
	d := Delivered{s, k, k.state.Load()} // k may be recycled as soon as it is queued
	e := envelope{Message: m, call: k}
	wasIdle, err := c.queue(running, running, e)
	switch {
	case err == nil && wasIdle:
		return d, Turn{c, e}, nil
	case err == nil:
		return d, Turn{}, nil
	case err == ErrBusy:
		s.busy.Add(1)
		s.calls.put(k)
		return Delivered{}, Turn{}, ErrBusy
	default: // it has ended
		s.calls.put(k)
		c.slot.cell.CompareAndSwap(c, nil)
		if to.Incarnation() != 0 {
			return Delivered{}, Turn{}, ErrStale
		}
		return Delivered{}, Turn{}, ErrGone
	}
}

// Pending reports whether the reply is outstanding.
func (d Delivered) Pending() bool { return d.call.state.Load()&^started == d.wait }

// GiveUp abandons the call, which is skipped if it has not started. It reports false if the reply
// has already arrived.
func (d Delivered) GiveUp() bool { return d.call.abandonWait(d.wait) }

// Wait waits for the reply. It may be called only once. It returns the errors of CallMessage.Call,
// or an error recognized by [Undelivered].
func (d Delivered) Wait(ctx context.Context) (json.RawMessage, error) {
	k := d.call
	select {
	case <-k.answered:
	case <-ctx.Done():
		if d.GiveUp() {
			return nil, ended(ctx.Err())
		}
		<-k.answered
	}
	v, err := k.reply, k.err
	d.s.calls.put(k)
	b, _ := v.([]byte)
	return b, err
}

// outgoing encodes a handler's result. It runs on the cell's goroutine, because the reply may alias
// state that the next handler modifies.
func (c *cell) outgoing(form form, typ string, reply any, err error) (any, error) {
	node, key := c.slot.sys.o.Node, c.slot.key
	if err == nil {
		err = c.unsavedError() // the reply may reveal state that is about to be discarded
	}
	if err != nil {
		failed := &HandlerError{node, key, typ, c.mask(text(err)), err}
		if form == asWire {
			return nil, failed.remote()
		}
		return nil, failed
	}
	if form == asValue {
		return reply, nil
	}
	b, err := encodeReply(form, reply)
	if err != nil {
		return nil, &MessageError{Node: node, Key: key, Type: typ, Answer: true, Err: err}
	}
	return b, nil
}

// encodeReply encodes a reply as JSON or for the wire.
func encodeReply(form form, reply any) (b []byte, err error) {
	if form == asJSON {
		if b, err = json.Marshal(reply); err != nil {
			return nil, fmt.Errorf("cannot encode the reply as JSON: %w", err)
		}
	} else if b, err = wire.AppendAny(nil, reply); err != nil {
		return nil, fmt.Errorf("cannot encode the reply: %w", err)
	}
	return b, nil
}

// Undelivered reports whether an error from Delivered.Wait means that no handler saw the call, so
// it is safe to resend.
func Undelivered(err error) bool { return errors.Is(err, errUndelivered) }

// CastJSON queues an incoming cast for a local child. It returns the errors of CastMessage.Cast,
// and a *MessageError if the behavior cannot handle the message.
func (s *System) CastJSON(to Ref, in Incoming) error {
	c, err := s.slotOf(to).runs(to.Incarnation())
	if err != nil {
		return err
	}
	m, err := s.decode(c, in, false)
	if err != nil {
		if errors.Is(err, ErrUnhandled) {
			s.unhandled(c, in.Type)
		}
		return err
	}
	return c.take(envelope{Message: m})
}

// runs returns the running local cell. An inc of 0 matches any incarnation.
func (sl *slot) runs(inc Incarnation) (*cell, error) {
	c := sl.cell.Load()
	switch {
	case inc != 0 && (c == nil || c.inc != inc):
		return nil, ErrStale
	case c == nil:
		return nil, ErrGone
	}
	return c, nil
}

// current returns the local incarnation even if it is starting or stopping, or nil.
func (sl *slot) current() *cell {
	if c := sl.cell.Load(); c != nil {
		return c
	}
	sl.sys.mu.RLock()
	defer sl.sys.mu.RUnlock()
	return sl.sys.cells.Get(sl.key)
}

// take queues an incoming cast.
func (c *cell) take(e envelope) error {
	err := c.post(e)
	switch err {
	case ErrBusy:
		c.slot.sys.busy.Add(1)
	case errEnded:
		return ErrGone
	}
	return err
}

// slotOf is the slot of a ref's child.
func (s *System) slotOf(to Ref) *slot {
	place, _ := to.Aim()
	if sl, ok := place.(*slot); ok && sl.sys == s {
		return sl
	}
	return s.slot(to.Key())
}

// decode decodes an incoming message for c's behavior.
func (s *System) decode(c *cell, in Incoming, isCall bool) (m Message, err error) {
	if m.def, err = c.handles(in.Type, isCall); err == nil {
		m.Value, err = m.def.from(in.Value, in.Wire)
	}
	if err != nil {
		return m, c.messageError(in.Type, err)
	}
	return s.bound(m, true).withTrace(in.Trace), nil
}

func (c *cell) messageError(typ string, err error) error {
	return &MessageError{Node: c.slot.sys.o.Node, Key: c.slot.key, Type: typ, Err: err}
}

// from decodes either encoding. A panic in an unmarshaler fails only this message.
func (d *definition) from(raw json.RawMessage, b []byte) (v any, err error) {
	if b != nil {
		return d.read(b)
	}
	defer func() {
		if p := recover(); p != nil {
			err = errors.New("panic while decoding the value: " + clipped(fmt.Sprint(p)))
		}
	}()
	return d.decode(raw)
}

// handles returns the definition of a message type in c's behavior. A plain behavior accepts any
// type: it gets a Go value if the message is wire-encoded and this program defines the type, and
// JSON otherwise.
func (c *cell) handles(typ string, call bool) (*definition, error) {
	switch {
	case call && typ == deliver.def.name:
		return deliver.def, nil
	case call && typ == cancelAlarm.def.name:
		return cancelAlarm.def, nil
	}
	server := c.server
	if traced, ok := server.(tracedServer); ok {
		server = traced.Server
	}
	t, ok := server.(interface {
		handles(string, bool) (*definition, error)
	})
	if ok {
		if d, err := t.handles(typ, call); err == nil || badName(typ) == "" {
			return d, err
		}
	}
	if why := badName(typ); why != "" {
		return nil, errors.New("invalid message type: " + why)
	}
	d := &definition{name: typ, id: -1, call: call, decode: func(raw json.RawMessage) (any, error) { return raw, nil },
		read: func(b []byte) (any, error) { return wire.JSON(b) }}
	if known := defined(typ, call); known != nil {
		d.value, d.read, d.holdsRefs = known.value, known.read, known.holdsRefs
	}
	return d, nil
}
