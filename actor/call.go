package actor

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/host/pause"
)

// call is a pending call. The goroutine that moves its state from queued or started to answered
// owns the result fields.
type call struct {
	state    atomic.Uint64 // generation<<stateBits | callState; calls are pooled
	answered chan struct{} // one value, when state is answered
	reply    any
	err      error
	form     form      // encoding of the reply
	typ      string    // message type
	deadline time.Time // zero if only expires applies
	relayed  time.Time // on a local node, when Deliver queued it, by the clock without pauses
	chain    *chain

	// The default timeout of calls without a deadline, as time since epoch. The timer keeps running
	// across reuses, because resetting it would cost more than the rest of a local call.
	expires atomic.Int64 // 0 = never
	due     atomic.Int64 // when the timer fires; 0 = not armed
	timer   *time.Timer

	pool *calls
	by   Asker // receives the reply; nil = signal answered instead
	id   uint64
}

// form is the encoding of a reply.
type form uint8

const (
	asValue form = iota // as the handler returned it
	asJSON
	asWire // encoded with package wire
)

type callState = uint64

const (
	queued callState = iota
	started
	answered
	abandoned // by its caller
	stateBits = 2
	stateMask = 1<<stateBits - 1
)

// epoch is the zero of call.expires.
var epoch = time.Now()

// calls is a pool of finished calls. It is per System because testing/synctest bubbles must not
// share channels.
type calls struct {
	pool   sync.Pool
	pauses *pause.Clock // that of the System
}

func (p *calls) get(deadline time.Time, ch *chain) *call {
	k, _ := p.pool.Get().(*call)
	if k == nil {
		k = &call{answered: make(chan struct{}, 1), pool: p}
	}
	k.state.Store((k.state.Load()>>stateBits + 1) << stateBits) // queued
	k.deadline, k.relayed, k.chain = deadline, time.Time{}, ch
	return k
}

func (p *calls) put(k *call) {
	k.expires.Store(0)
	k.reply, k.err, k.chain, k.form, k.by = nil, nil, nil, asValue, nil
	p.pool.Put(k)
}

// move changes the state if it equals from.
func (k *call) move(from, to callState) bool {
	s := k.state.Load()
	return s&stateMask == from && k.state.CompareAndSwap(s, s&^stateMask|to)
}

// notify delivers the result to the caller.
func (k *call) notify() {
	if k.by == nil {
		k.answered <- struct{}{}
		return
	}
	by, id, json, err := k.by, k.id, k.form == asJSON, k.err
	value, _ := k.reply.([]byte)
	k.pool.put(k)
	by.Answered(id, value, json, err)
}

// begin marks the call as started. It reports false if the caller gave up or the deadline passed.
func (k *call) begin() bool {
	if !k.deadline.IsZero() && time.Until(k.deadline) <= 0 {
		k.refuse(ErrTimeout)
		return false
	}
	return k.move(queued, started)
}

// refuse fails a call that no handler has seen.
func (k *call) refuse(err error) {
	if k.move(queued, answered) {
		k.err = err
		k.notify()
	}
}

// answer completes a started call.
func (k *call) answer(reply any, err error) {
	if k.move(started, answered) {
		k.reply, k.err = reply, err
		k.notify()
	}
}

// answerWait is like answer, but does nothing if k has been reused since wait was read.
func (k *call) answerWait(wait uint64, reply any, err error) {
	if wait&stateMask == started && k.state.CompareAndSwap(wait, wait&^stateMask|answered) {
		k.reply, k.err = reply, err
		k.notify()
	}
}

// abandon stops waiting. It reports false if the reply has already arrived.
func (k *call) abandon() bool { return k.move(queued, abandoned) || k.move(started, abandoned) }

// abandonWait is like abandon, but does nothing if k has been reused since wait was read.
func (k *call) abandonWait(wait uint64) bool {
	wait &^= stateMask
	return k.state.CompareAndSwap(wait, wait|abandoned) || // it was queued, which is 0
		k.state.CompareAndSwap(wait|started, wait|abandoned)
}

// expireIn makes the call time out after d.
func (k *call) expireIn(d time.Duration) {
	at := int64(k.pool.pauses.Since(epoch) + d)
	k.expires.Store(at)
	if due := k.due.Load(); due != 0 && due <= at {
		return // expire re-arms the timer
	}
	k.due.Store(at)
	if k.timer == nil {
		k.timer = time.AfterFunc(time.Hour, k.expire) // expire reads k.timer, so assign it before it can fire
		k.timer.Stop()
	}
	k.timer.Reset(d)
}

// expire times out the current call if it is due, and otherwise re-arms the timer.
func (k *call) expire() {
	s, at := k.state.Load(), k.expires.Load()
	k.due.Store(0)
	overdue := at != 0 && k.pool.pauses.Since(epoch) >= time.Duration(at)
	if overdue && s&stateMask <= started && k.state.CompareAndSwap(s, s&^stateMask|answered) {
		k.err = ErrTimeout // the generation shows that k was not reused
		k.notify()
		return
	}
	at = k.expires.Load() // a new call may be relying on this timer
	if at != 0 && k.state.Load()&stateMask <= started && k.due.CompareAndSwap(0, at) {
		k.timer.Reset(max(pause.MinRearm, time.Duration(at)-k.pool.pauses.Since(epoch)))
	}
}
