package actor

import (
	"encoding/json"
	"errors"
	"math"
	"sync/atomic"
)

// Room is the flow-control window of one remote node for one local child. Each node may queue as
// many casts as the mailbox holds. The sender counts them and returns ErrBusy itself, so casts in
// transit are never rejected. A sender that does not count is cut off at the larger of
// DefaultMailbox and the mailbox size.
//
// Deprecated: Only the runtime of a node needs this type.
type Room struct {
	slot   *slot
	taken  atomic.Uint64
	due    atomic.Uint64 // value of taken at which notify is called
	notify func()

	// Owned by the goroutine that calls Cast:
	came uint64  // messages received
	to   *cell   // recipient of wait
	wait *buffer // casts not yet posted; nil if none
	gone int     // casts whose recipient had exited
}

const never = math.MaxUint64

// Room returns a new window for a local child. notify is called when the sender should get a new
// value of Taken. It must not block or call the System.
func (s *System) Room(of Key, notify func()) *Room {
	r := &Room{slot: s.slot(of), notify: notify}
	r.due.Store(never)
	return r
}

// Ref returns the child's ref.
func (r *Room) Ref() Ref { return r.slot.ref(0) }

// Size returns the window size, or 0 if it is unlimited because the mailbox drops old messages.
func (r *Room) Size() int {
	c := r.slot.cell.Load()
	switch {
	case c == nil:
		return DefaultMailbox
	case c.behavior.Policy == DropOldest:
		return 0
	}
	return c.behavior.Size
}

// Taken returns the number of messages dequeued or rejected so far, and requests one notification
// when that number has grown by more.
func (r *Room) Taken(more int) uint64 {
	for {
		n := r.taken.Load()
		due := n + uint64(max(1, more))
		r.due.Store(due)
		if r.taken.Load() < due || !r.due.CompareAndSwap(due, never) {
			return n // otherwise the threshold was crossed unnoticed; retry
		}
	}
}

// took counts messages that were dequeued or rejected.
func (r *Room) took(more int) {
	n := r.taken.Add(uint64(more))
	if due := r.due.Load(); n >= due && r.due.CompareAndSwap(due, never) {
		r.notify()
	}
}

// Type caches the decoder for one type of remote cast. It is not safe for concurrent use.
//
// Deprecated: Only the runtime of a node needs this type.
type Type struct {
	Trace string // of the next cast; see Message.Trace

	name     string
	behavior *behaviorInfo
	def      *definition
	read     func([]byte) (any, error)
}

// TypeOf returns a Type for casts with the given name.
func TypeOf(name string) *Type { return &Type{name: name} }

// as looks up the decoder in c's behavior.
func (t *Type) as(c *cell) (err error) {
	t.behavior = nil
	if t.def, err = c.handles(t.name, false); err != nil {
		if errors.Is(err, ErrUnhandled) {
			c.slot.sys.unhandled(c, t.name)
		}
		return err
	}
	t.behavior, t.read = c.behavior, t.def.read
	if t.def.reader != nil {
		t.read = t.def.reader()
	}
	return nil
}

// Cast accepts a message encoded by Message.Append, or as JSON. A nonzero inc selects one
// incarnation. It returns the same errors as System.CastJSON. Accepted messages may be buffered
// until Post. Cast and Post must be called from one goroutine.
func (r *Room) Cast(inc Incarnation, t *Type, value []byte, raw json.RawMessage) error {
	r.came++
	err := r.cast(inc, t, value, raw)
	if err != nil {
		r.took(1)
	}
	return err
}

func (r *Room) cast(inc Incarnation, t *Type, value []byte, raw json.RawMessage) error {
	c, err := r.slot.runs(inc)
	if err != nil {
		// A draining incarnation is unpublished, but still accepts the casts in transit.
		if c = r.slot.current(); c == nil || c.handlerContext() == nil || inc != 0 && inc != c.inc {
			return err
		}
	}
	if r.came-r.taken.Load() > uint64(max(c.behavior.Size, DefaultMailbox)) {
		return ErrBusy
	}
	if t.behavior != c.behavior {
		if err := t.as(c); err != nil {
			return c.messageError(t.name, err)
		}
	}
	var v any
	if value != nil {
		v, err = t.read(value)
	} else {
		v, err = t.def.from(raw, nil)
	}
	if err != nil {
		return c.messageError(t.name, err)
	}
	if r.wait != nil && (r.to != c || len(r.wait.s) == cap(r.wait.s)) {
		r.gone = r.Post()
	}
	if r.wait == nil {
		r.to, r.wait = c, c.slot.sys.buffers.getLarge()
	}
	m := Message{t.def, v}
	if t.def.holdsRefs {
		m = c.slot.sys.bound(m, true)
	}
	r.wait.s = append(r.wait.s, envelope{Message: m.withTrace(t.Trace)})
	return nil
}

// Post moves buffered casts to the mailbox. It returns how many were dropped because their
// recipient had exited.
func (r *Room) Post() (gone int) {
	gone, r.gone = r.gone, 0
	if r.wait != nil && r.to.postAll(r, r.wait) != nil {
		gone += len(r.wait.s)
		r.took(len(r.wait.s))
		r.slot.sys.buffers.put(r.wait)
	}
	r.to, r.wait = nil, nil
	return gone
}
