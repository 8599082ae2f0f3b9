package actor

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// timerRetry is the retry interval of a timer whose actor has a full mailbox.
const timerRetry = 5 * time.Millisecond

// timer sends a delayed message to its actor. At most one copy is in the mailbox at a time.
type timer struct {
	cell    *cell
	message Message
	every   time.Duration // 0 = once

	queued atomic.Bool

	mu    sync.Mutex // guards what follows; acquired before cell.mu
	clock *time.Timer
	next  time.Time
	over  bool
}

// timed is the message type that carries a timer through the mailbox.
var timed = DefineCast[*timer]("actor.timer")

// After sends the cast m to this actor after d, waiting for space if the mailbox is full. The timer
// delays passivation, but ends with the incarnation; see [Context.SetAlarm] for one that does not.
// cancel also withdraws a message that is already queued.
func (c *Context) After(d time.Duration, m Message) (cancel func()) { return c.cell.sendIn(d, 0, m) }

// Every sends the cast m to this actor every d, until the incarnation exits or cancel is called. A
// tick is skipped if the previous one is still queued. Every panics if d is not positive.
func (c *Context) Every(d time.Duration, m Message) (cancel func()) {
	if d <= 0 {
		panic(fmt.Sprintf("actor: Every requires a positive interval, got %s", d))
	}
	return c.cell.sendIn(d, d, m)
}

func (c *cell) sendIn(d, every time.Duration, m Message) (cancel func()) {
	mustDefine(m.def)
	if m.def.call {
		panic(fmt.Sprintf("actor: timers can only send casts, but %q is a call", m.def.name))
	}
	x := &timer{cell: c, message: c.slot.sys.bound(m, false), every: every, next: time.Now().Add(d)}
	x.mu.Lock()
	defer x.mu.Unlock()
	if !c.own(x) {
		return func() {}
	}
	x.clock = time.AfterFunc(d, x.fire)
	if d <= 0 { // keep the order relative to later messages
		x.put()
	}
	return x.end
}

// fire queues the message, retrying while the mailbox is full.
func (x *timer) fire() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.over {
		return
	}
	if !x.put() {
		x.clock.Reset(timerRetry)
		return
	}
	if x.every == 0 {
		return
	}
	now := time.Now()
	if x.next = x.next.Add(x.every); x.next.Before(now) {
		x.next = now.Add(x.every)
	}
	x.clock.Reset(x.next.Sub(now))
}

// put queues the message and reports whether it is in the mailbox.
func (x *timer) put() bool {
	if !x.queued.CompareAndSwap(false, true) {
		return true
	}
	err := x.cell.postDuring(starting, running, envelope{Message: Message{timed.def, x}})
	if err != nil {
		x.queued.Store(false)
	}
	return err == nil
}

// take returns the message to handle, or false if the timer was canceled.
func (x *timer) take() (Message, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.over {
		return Message{}, false
	}
	x.queued.Store(false)
	if x.every == 0 {
		x.over = true
		x.cell.disown(x)
	}
	return x.message, true
}

// dropped is called when a DropOldest mailbox evicts the message. cell.mu is held.
func (x *timer) dropped() {
	x.queued.Store(false)
	if x.every == 0 {
		x.clock.Reset(timerRetry)
	}
}

// end cancels the timer.
func (x *timer) end() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.over {
		x.over = true
		x.clock.Stop()
		x.cell.disown(x)
	}
}
