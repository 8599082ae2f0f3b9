package courier

import (
	"bytes"
	"fmt"
	"sync"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/poll"
)

// pendingCall is an outstanding call. The goroutine that removes it from peerConn.calls completes
// it.
type pendingCall struct {
	deadline time.Time     // zero = none
	done     chan struct{} // gets one value, once there is an answer or an error
	answer   answer
	err      error
	room     []byte // backs answer.wire
	pool     *sync.Pool
}

// newCall returns a pendingCall that release recycles.
func (c *Courier) newCall() *pendingCall {
	if w, ok := c.finished.Get().(*pendingCall); ok {
		return w
	}
	return &pendingCall{done: make(chan struct{}, 1), pool: &c.finished}
}

// end completes the call with the peer's answer.
func (w *pendingCall) end(a answer) {
	if a.wire != nil {
		w.room = append(w.room[:0], a.wire...)
		a.wire = w.room
	}
	a.json = bytes.Clone(a.json)
	w.answer = a
	w.done <- struct{}{}
}

// fail completes the call with an error.
func (w *pendingCall) fail(err error) {
	w.err = err
	w.done <- struct{}{}
}

// release recycles w after its reply has been decoded.
func (w *pendingCall) release() {
	if cap(w.room) > keepRoom {
		w.room = nil
	}
	w.answer, w.err = answer{}, nil
	w.pool.Put(w)
}

// keepRoom is the size of the largest reply buffer that is reused.
const keepRoom = 4 << 10

// sweepEvery is the interval of the single timer that expires all calls of a connection.
const sweepEvery = 20 * time.Millisecond

// sweepLater starts sweep if it is not running. mu is held.
func (l *peerConn) sweepLater() {
	if !l.sweeps && l.c.start(l.sweep) {
		l.sweeps = true
	}
}

// sweep expires overdue calls until no calls remain.
func (l *peerConn) sweep() {
	for poll.Sleep(l.c.ctx, sweepEvery) {
		l.mu.Lock()
		now := time.Now()
		for id, w := range l.calls {
			if !w.deadline.IsZero() && now.After(w.deadline) {
				err := actor.ErrTimeout
				if why := l.forgetCall(id); why != nil {
					err = fmt.Errorf("%w: %w", err, why)
				}
				w.fail(err)
			}
		}
		more := len(l.calls) > 0
		l.sweeps = more
		l.mu.Unlock()
		if !more {
			return
		}
	}
}

// abandon cancels a call. waits reports whether it was still outstanding.
func (l *peerConn) abandon(id uint64) (waits bool, why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, waits = l.calls[id]
	return waits, l.forgetCall(id)
}

// forgetCall removes a call and notifies the peer. For an unsent call it returns the last dial
// error. mu is held.
func (l *peerConn) forgetCall(id uint64) (why error) {
	if _, waits := l.calls[id]; !waits {
		return nil
	}
	delete(l.calls, id)
	if l.runs {
		l.queueFrame(frameCancel, id)
	}
	if id > l.sent {
		return l.why
	}
	return nil
}
