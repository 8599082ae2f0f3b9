package courier

import (
	"bytes"
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/rpc"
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
				unsent := l.forgetCall(id)
				w.fail(cmp.Or(unsent, actor.ErrTimeout))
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

// abandon cancels a call. waits reports whether it was still outstanding, and unsent is the result of forgetCall.
func (l *peerConn) abandon(id uint64) (waits bool, unsent error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, waits = l.calls[id]; !waits {
		return false, nil
	}
	return true, l.forgetCall(id)
}

// forgetCall removes an outstanding call. If the call may have left this node, it notifies the peer and returns
// nil. Otherwise the call will never be written, and the result wraps errUnsent. mu is held.
func (l *peerConn) forgetCall(id uint64) (unsent error) {
	delete(l.calls, id)
	if id <= l.sent {
		l.queueFrame(frameCancel, id)
		return nil
	}
	l.withdrawn = true
	if l.why != nil {
		return fmt.Errorf("%w: %w", errUnsent, l.why)
	}
	return errUnsent
}

// dropWithdrawn removes the frames of forgotten calls from the queue. Neither a deadline nor frameCancel could
// replace that, because a peer may begin a call before it looks at them. mu is held.
func (l *peerConn) dropWithdrawn() {
	l.withdrawn = false
	var kept []byte
	traceSize := 0 // of the previous frame if it is a frameTrace, which belongs to the current one
	for frames := l.out; len(frames) > 0; {
		body, rest := rpc.CutParcel(frames)
		whole := frames[:len(frames)-len(rest)]
		frames = rest
		p := frame{b: body}
		kind := p.byte()
		if kind == frameCall && l.calls[p.uint()] == nil {
			kept = kept[:len(kept)-traceSize]
		} else {
			kept = append(kept, whole...)
		}
		traceSize = 0
		if kind == frameTrace {
			traceSize = len(whole)
		}
	}
	l.out = kept
}
