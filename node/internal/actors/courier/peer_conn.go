package courier

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/rpc"
)

// errUnsent means that a call never left this node, so it is safe to resend.
var errUnsent = errors.New("not sent")

const (
	// idleTimeout is how long an unused stream stays open.
	idleTimeout = time.Minute
	// keepBuffer is the size of the largest buffer that is reused.
	keepBuffer = 1 << 20

	// After a batch of manyCasts, the writer waits up to moreCasts for fullWrite bytes, because one
	// write costs as much as a hundred casts.
	manyCasts = 64
	fullWrite = 16 << 10
	moreCasts = 200 * time.Microsecond
)

// peerConn sends messages to one node, over one stream at a time. It has no goroutines while idle.
type peerConn struct {
	c *Courier
	t target

	kick chan struct{} // wakes the goroutine of run

	mu       sync.Mutex // guards what follows
	runs     bool       // run is active
	out      []byte     // frames waiting to be written
	spare    []byte     // replaces out during a write
	began    time.Time  // when the first of them was queued
	waits    load       // in out
	urgent   bool       // a caller is waiting on a frame in out
	posted   uint64     // total messages queued
	writing  bool       // a write is in progress
	inFlight load       // contents of that write
	children map[actor.Key]*window
	types    map[string]uint64
	lastType string // cache for typeNumber
	lastN    uint64
	era      int // incremented by forget

	calls     map[uint64]*pendingCall
	sweeps    bool   // sweep is active
	last      uint64 // id of the newest call
	sent      uint64 // id of the newest call that may have left this node
	withdrawn bool   // out contains a call that was forgotten before it was sent
	conn      stream
	stalled   bool      // a reservation timed out; casts do not wait until the peer responds
	failed    time.Time // time of the last failed dial
	why       error
}

// load measures a batch of frames.
type load struct{ messages, casts, bytes int }

func newPeerConn(c *Courier, t target) *peerConn {
	l := &peerConn{c: c, t: t, kick: make(chan struct{}, 1), calls: map[uint64]*pendingCall{}}
	l.forget()
	return l
}

// load returns the connection's counters.
func (l *peerConn) load() (posted uint64, queued, calls int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.posted, l.waits.messages, len(l.calls)
}

// dialError returns the error of a dial that failed just now. mu is held.
func (l *peerConn) dialError() error {
	if l.conn == nil && time.Since(l.failed) < retryEvery {
		return fmt.Errorf("%w: %w", actor.ErrNoNode, l.why)
	}
	return nil
}

// cast queues a cast. It blocks only for a reservation or a window update.
func (l *peerConn) cast(ctx context.Context, r *route, m *message) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		if err := l.reserve(ctx, r, m.to); err != nil {
			return err
		}
		x := l.window(r, m.to)
		if x.hasRoom() {
			if err := l.put(x, m, 0, time.Time{}); err != nil {
				return err
			}
			x.sent++
			x.typ, x.inc = m.typ, m.to.Incarnation()
			x.head = (&request{child: x.number, typ: l.typeNumber(m.typ), inc: x.inc}).appendTo(rpc.BeginParcel(x.head[:0]))
			l.waits.casts++
			poll.Notify(l.kick)
			return nil
		}
		if err := l.requestWindow(ctx, x); err != nil {
			return err
		}
	}
}

// quickValue is the size of the largest value that castFast accepts.
const quickValue = 1 << 10

// castFast queues a cast with the same header as the previous one, if it can do so without
// blocking.
func (l *peerConn) castFast(r *route, typ string, inc actor.Incarnation, value []byte) bool {
	l.mu.Lock()
	x := r.window
	if x == nil || x.era != l.era || x.typ != typ || x.inc != inc || l.conn == nil || !x.hasRoom() || x.reserved == 0 ||
		l.waits.messages+l.inFlight.messages >= MaxQueued || len(l.out)+l.inFlight.bytes > MaxQueuedBytes-quickValue ||
		len(value) > quickValue {
		l.mu.Unlock()
		return false
	}
	had := len(l.out)
	if had == 0 {
		l.begin()
	}
	at := len(l.out)
	l.out = append(append(l.out, x.head...), value...)
	rpc.EndParcel(l.out, at)
	l.posted++
	l.waits.messages++
	l.waits.casts++
	x.sent++
	now := len(l.out)
	l.mu.Unlock()
	if had == 0 || had < fullWrite && now >= fullWrite {
		poll.Notify(l.kick)
	}
	return true
}

// call queues a call and waits for the reply or ctx. The reply's value is valid until m is released
// or resent.
func (l *peerConn) call(ctx context.Context, r *route, m *message) (answer, error) {
	w := m.wait
	if w == nil {
		w = l.c.newCall()
		m.wait = w
	}
	w.deadline, w.err = m.deadline, nil
	l.mu.Lock()
	if len(l.calls) >= MaxCalls {
		l.mu.Unlock()
		return answer{}, actor.ErrBusy
	}
	if err := l.put(l.window(r, m.to), m, l.last+1, m.deadline); err != nil {
		l.mu.Unlock()
		return answer{}, err
	}
	l.last++
	id := l.last
	l.calls[id] = w
	l.sweepLater()
	l.flush(len(l.calls) == 1)
	l.mu.Unlock()
	select {
	case <-w.done:
		return w.answer, w.err
	case <-ctx.Done():
		waits, unsent := l.abandon(id)
		if !waits { // it completed concurrently
			<-w.done
			return w.answer, w.err
		}
		m.wait = nil // may still be referenced; do not recycle
		return answer{}, cmp.Or(unsent, ctx.Err())
	}
}

// put queues a message and starts the connection's goroutine if necessary. mu is held.
func (l *peerConn) put(x *window, m *message, id uint64, deadline time.Time) error {
	if n := l.waits.messages + l.inFlight.messages; n >= MaxQueued || n > 0 && len(l.out)+l.inFlight.bytes+m.size() > MaxQueuedBytes {
		return actor.ErrBusy
	}
	if err := l.ensureRunning(); err != nil {
		return err
	}
	post := request{id: id, child: x.number, typ: l.typeNumber(m.typ), inc: m.to.Incarnation(), chain: m.chain, value: m.value}
	l.begin()
	if m.trace != "" {
		l.out = appendFrame(l.out, func(b []byte) []byte { return append(append(b, frameTrace), m.trace...) })
	}
	if !deadline.IsZero() {
		post.left = max(deadline.Sub(l.began), time.Microsecond)
	}
	at := len(l.out)
	l.out = post.appendTo(rpc.BeginParcel(l.out))
	rpc.EndParcel(l.out, at)
	l.waits.messages++
	l.posted++
	return nil
}

// ensureRunning starts the connection's goroutine if necessary. mu is held.
func (l *peerConn) ensureRunning() error {
	if !l.runs && !l.c.start(l.run) {
		return actor.ErrClosed
	}
	l.runs = true
	return nil
}

// flush writes an isolated small call directly, which is faster than waking the writer. Anything
// else is left to the writer to batch. mu is held, and released while writing.
func (l *peerConn) flush(alone bool) {
	l.urgent = true
	if !alone || l.writing || l.conn == nil || len(l.out) > rpc.SmallWrite || !l.conn.Free() {
		poll.Notify(l.kick)
		return
	}
	conn, out := l.conn, l.take()
	l.mu.Unlock()
	err := conn.Write(out)
	l.mu.Lock()
	if err != nil || l.conn != conn {
		return // the reader reports the failure
	}
	l.written(out)
	if len(l.out) > 0 {
		poll.Notify(l.kick)
	}
}

// begin starts a batch with an age frame, which take fills in. mu is held.
func (l *peerConn) begin() {
	if len(l.out) > 0 {
		return
	}
	l.began = time.Now()
	l.out = appendFrame(l.out, func(b []byte) []byte { return append(b, frameAge, 0, 0, 0, 0) })
}

// queueFrame queues a control frame with one numeric argument. mu is held.
func (l *peerConn) queueFrame(what byte, number uint64) {
	l.begin()
	l.out = appendFrame(l.out, func(b []byte) []byte { return binary.AppendUvarint(append(b, what), number) })
	l.urgent = true
	poll.Notify(l.kick)
}
