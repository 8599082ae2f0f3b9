package actor

import (
	"encoding/json"
	"errors"
	"math"
	"sync/atomic"
)

// Room is what the senders of one other node have in the mailbox of a child: as much as the mailbox has, beside what is in it. That node
// counts what it sends, and sends no more than there is room for, so that nothing that it has sent is refused. So a full mailbox is
// ErrBusy for senders everywhere. Of a node that does not count DefaultMailbox messages may wait, or as many as the mailbox has.
type Room struct {
	slot  *slot
	taken atomic.Uint64
	due   atomic.Uint64 // at how many taken tell is called
	tell  func()

	// Of the goroutine that casts:
	came uint64  // messages
	to   *cell   // whose mailbox they are for that wait for Post
	wait *buffer // nil = none does
	gone int     // that waited in vain
}

const never = math.MaxUint64

// Room makes a room of a child of this node. tell is called when the other node should hear of Taken; as an Asker it neither waits nor calls
// the System.
func (s *System) Room(of Key, tell func()) *Room {
	r := &Room{slot: s.slot(of), tell: tell}
	r.due.Store(never)
	return r
}

// Ref is the ref of the child.
func (r *Room) Ref() Ref { return r.slot.ref(0) }

// Size is how many messages may wait; 0 = any number, as the mailbox drops old ones.
func (r *Room) Size() int {
	c := r.slot.cell.Load()
	switch {
	case c == nil:
		return DefaultMailbox
	case c.box.Policy == DropOldest:
		return 0
	}
	return c.box.Size
}

// Taken is how many messages have left the mailbox, or never were in it. tell is called once when that many more have.
func (r *Room) Taken(more int) uint64 {
	for {
		n := r.taken.Load()
		due := n + uint64(max(1, more))
		r.due.Store(due)
		if r.taken.Load() < due || !r.due.CompareAndSwap(due, never) {
			return n // else so many have left meanwhile, and nobody noticed
		}
	}
}

// took notes that messages have left the mailbox, or never were in it.
func (r *Room) took(more int) {
	n := r.taken.Add(uint64(more))
	if due := r.due.Load(); n >= due && r.due.CompareAndSwap(due, never) {
		r.tell()
	}
}

// Type is a type of messages that come from another node. It remembers what the behavior that got the last one makes of it; it is for one
// goroutine.
type Type struct {
	name string
	box  *box
	def  *definition
	read func([]byte) (any, error)
}

// TypeOf is the type of casts with a name.
func TypeOf(name string) *Type { return &Type{name: name} }

// as finds out what the behavior of a cell makes of the type.
func (t *Type) as(c *cell) (err error) {
	t.box = nil
	if t.def, err = c.handles(t.name, false); err != nil {
		if errors.Is(err, ErrUnhandled) {
			c.slot.sys.unhandled(c, t.name)
		}
		return err
	}
	t.box, t.read = c.box, t.def.read
	if t.def.reader != nil {
		t.read = t.def.reader()
	}
	return nil
}

// Cast takes a message whose value Message.Append has written, or one in JSON. inc is the only incarnation that is meant; 0 = whichever
// runs. Errors are those of System.CastJSON. What it took is in the mailbox after Post, at the latest. Both are for one goroutine.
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
		return err
	}
	if r.came-r.taken.Load() > uint64(max(c.box.Size, DefaultMailbox)) {
		return ErrBusy
	}
	if t.box != c.box {
		if err := t.as(c); err != nil {
			return c.notTaken(t.name, err)
		}
	}
	var v any
	if value != nil {
		v, err = t.read(value)
	} else {
		v, err = t.def.from(raw, nil)
	}
	if err != nil {
		return c.notTaken(t.name, err)
	}
	if r.wait != nil && (r.to != c || len(r.wait.s) == cap(r.wait.s)) {
		r.gone = r.Post()
	}
	if r.wait == nil {
		r.to, r.wait = c, c.slot.sys.buffers.getLarge()
	}
	r.wait.s = append(r.wait.s, envelope{Message: Message{t.def, v}})
	return nil
}

// Post puts what was cast into the mailbox. It returns how many found nobody, as their incarnation had ended meanwhile.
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
