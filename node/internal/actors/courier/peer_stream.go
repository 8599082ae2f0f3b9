package courier

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/rpc"
)

// stream transports frames. It is an *rpc.MessageConn, except in tests.
type stream interface {
	Write(frames []byte) error
	Free() bool                       // Write takes rpc.SmallWrite bytes without waiting
	Over() bool                       // the peer has closed the stream
	Next() (frames []byte, err error) // valid until the next call
	Close()
}

// run dials the peer and sends frames until the stream is idle or breaks.
func (l *peerConn) run() {
	conn, err := l.c.port.DialMessages(l.c.ctx, l.t.addr, l.t.node)
	if err != nil {
		l.end(err)
		return
	}
	l.open(conn)
	stop := context.AfterFunc(l.c.ctx, conn.Close)
	defer stop()
	broken := make(chan error, 1)
	var reader sync.WaitGroup
	reader.Go(func() { broken <- l.read(conn) })
	err = l.write(conn, broken)
	conn.Close()
	reader.Wait()
	if err != nil {
		l.end(err)
	}
}

// open attaches a new stream.
func (l *peerConn) open(conn stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn, l.failed, l.why, l.stalled = conn, time.Time{}, nil, false
	l.wakeAll()
}

// write sends queued frames. It returns nil after detaching an idle stream.
func (l *peerConn) write(conn stream, broken <-chan error) error {
	idle, more := time.NewTimer(idleTimeout), time.NewTimer(moreCasts)
	defer idle.Stop()
	defer more.Stop()
	for {
		if l.wants() && conn.Over() { // checked outside the lock, which senders need
			return errOver // unsent calls can still be retried
		}
		l.mu.Lock()
		out := l.take()
		l.mu.Unlock()
		if len(out) > 0 {
			if err := conn.Write(out); err != nil {
				return err
			}
			l.mu.Lock()
			burst := l.inFlight.casts >= manyCasts
			l.written(out)
			l.mu.Unlock()
			if burst {
				more.Reset(moreCasts)
				l.gather(more.C)
			}
			continue
		}
		select {
		case <-l.kick:
			runtime.Gosched() // let other senders join the batch
		case err := <-broken:
			return err
		case <-idle.C:
			if l.detachIfIdle() {
				return nil
			}
			idle.Reset(idleTimeout)
		}
	}
}

// gather waits for a full batch, an urgent frame or the timer.
func (l *peerConn) gather(late <-chan time.Time) {
	for {
		l.mu.Lock()
		enough := l.urgent || len(l.out) >= fullWrite
		l.mu.Unlock()
		if enough {
			return
		}
		select {
		case <-l.kick:
		case <-late:
			return
		}
	}
}

// wants reports whether frames are ready to be written.
func (l *peerConn) wants() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.out) > 0 && !l.writing
}

var errOver = errors.New("the peer closed the stream")

// take removes the queued frames, unless a write is in progress. mu is held.
func (l *peerConn) take() (out []byte) {
	if l.writing || len(l.out) == 0 {
		return nil
	}
	if l.withdrawn {
		l.dropWithdrawn()
	}
	l.writing = true
	binary.BigEndian.PutUint32(l.out[ageAt:], uint32(min(time.Since(l.began)/time.Microsecond, 1<<32-1)))
	out, l.out, l.spare = l.out, l.spare, nil
	l.inFlight, l.waits, l.urgent = l.waits, load{}, false
	l.inFlight.bytes = len(out)
	l.sent = l.last
	return out
}

// ageAt is the offset of the age field in a batch.
const ageAt = 5

// written records a completed write. mu is held.
func (l *peerConn) written(out []byte) {
	l.writing, l.inFlight = false, load{}
	if cap(out) <= keepBuffer {
		l.spare = out[:0]
	}
}

// read hands answers to their callers until the stream ends.
func (l *peerConn) read(conn stream) error {
	for {
		all, err := conn.Next()
		for len(all) > 0 && err == nil {
			var b []byte
			b, all = rpc.CutParcel(all)
			err = l.handleFrame(b)
		}
		if err != nil {
			return err
		}
	}
}

// handleFrame processes one frame from the peer.
func (l *peerConn) handleFrame(b []byte) error {
	p := frame{b: b}
	switch p.byte() {
	case frameReply:
		a := p.answer()
		if err := p.end(); err != nil {
			return err
		}
		l.mu.Lock()
		w := l.calls[a.id]
		delete(l.calls, a.id)
		l.mu.Unlock()
		if w != nil {
			w.end(a)
		}
	case frameMissed:
		k := p.key()
		if at, ok := l.c.dir.Known(k); ok && at.Node == l.t.node {
			l.c.dir.Missed(k, at.Incarnation)
		}
	case frameReserved:
		if k, inc, mailbox := p.key(), p.uint(), p.uint(); !p.bad {
			l.reserved(k, actor.Incarnation(inc), mailbox)
		}
	case frameRevoke:
		if k, inc := p.key(), p.uint(); !p.bad {
			l.revoked(k, actor.Incarnation(inc))
		}
	case frameWindow:
		k, taken, size, asked := p.key(), p.uint(), p.uint(), p.byte() != 0
		l.mu.Lock()
		if x := l.children[k]; x != nil && !p.bad {
			x.update(taken, size, asked)
		}
		l.mu.Unlock()
	default:
		return errFrame
	}
	return p.end()
}

// detachIfIdle detaches an unused stream. The next message dials a new one.
func (l *peerConn) detachIfIdle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.began) < idleTimeout || len(l.out) > 0 || len(l.calls) > 0 || l.writing {
		return false
	}
	l.conn, l.runs = nil, false
	l.forget()
	return true
}

// end cleans up after a failed dial or a broken stream. Sent calls have an unknown outcome, unsent
// calls can be retried, and queued casts are lost.
func (l *peerConn) end(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	neverUp := l.conn == nil
	l.conn, l.runs, l.writing = nil, false, false
	if neverUp {
		l.failed, l.why = time.Now(), err
		l.c.log.Debug("cannot open a message stream", "peer", string(l.t.node), "error", err)
	}
	for id, w := range l.calls {
		delete(l.calls, id)
		if id <= l.sent {
			w.fail(fmt.Errorf("%w: the connection to node %s broke before the reply arrived: %w", actor.ErrOutcomeUnknown, l.t.node, err))
		} else {
			w.fail(fmt.Errorf("%w: %w", errUnsent, err))
		}
	}
	l.c.lost.Add(uint64(l.waits.casts + l.inFlight.casts)) // includes casts that may have arrived
	l.out, l.waits, l.inFlight = nil, load{}, load{}
	l.forget()
}

// cut breaks the stream.
func (l *peerConn) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil {
		l.conn.Close()
	}
}
