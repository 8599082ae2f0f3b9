package courier

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/poll"
)

// Reservations keep a graceful stop from losing casts in transit. Before its first cast to an
// incarnation, a sender reserves it (frameReserve, frameReserved). When the incarnation starts to
// stop, its node revokes the reservation (frameRevoke) and keeps accepting casts until the sender
// confirms (frameRelease). The stream is ordered, so no cast follows the confirmation.

// errNotRunning means that the peer does not run the child. Nothing was sent.
var errNotRunning = errors.New("the child is not running on the peer")

// reserve obtains a reservation for the child. It proceeds without one if the peer does not
// respond in time. mu is held, and released while waiting.
func (l *peerConn) reserve(ctx context.Context, r *route, to actor.Ref) error {
	var timeout <-chan time.Time
	for {
		if err := l.dialError(); err != nil {
			return err
		}
		x := l.window(r, to)
		switch unavailable := l.stalled || ctx.Err() != nil; {
		case x.reserved != 0 && to.Incarnation() != 0 && to.Incarnation() < x.reserved:
			return actor.ErrStale
		case x.reserved != 0:
			return nil
		case unavailable && r.at.Transitional:
			return errNotRunning
		case unavailable:
			return nil
		}
		if err := l.ensureRunning(); err != nil {
			return err
		}
		if x.pending == nil {
			x.pending = &pendingReservation{done: make(chan struct{})}
			if l.conn != nil { // otherwise open wakes us, once the peer's version is known
				l.queueFrame(frameReserve, x.number)
			}
		}
		if timeout == nil {
			timeout = time.After(l.c.askTimeout())
		}
		p, expired := x.pending, false
		l.mu.Unlock()
		select {
		case <-p.done:
		case <-ctx.Done():
		case <-timeout:
			expired = true
		}
		l.mu.Lock()
		if p.refused {
			return errNotRunning
		}
		l.stalled = l.stalled || expired
	}
}

// pendingReservation is shared by the senders that wait for one reservation.
type pendingReservation struct {
	done    chan struct{}
	refused bool
}

// settle wakes the senders that wait for a reservation.
func (x *window) settle(refused bool) {
	if p := x.pending; p != nil {
		p.refused, x.pending = refused, nil
		close(p.done)
	}
}

// reserved handles the response to frameReserve. An inc of 0 is a refusal.
func (l *peerConn) reserved(k actor.Key, inc actor.Incarnation, mailbox uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stalled = false
	if x := l.children[k]; x != nil {
		if x.reserved = inc; mailbox > 0 && x.sent == 0 {
			x.size = min(x.size, mailbox)
		}
		x.settle(inc == 0)
	}
}

// revoked gives up a reservation.
func (l *peerConn) revoked(k actor.Key, inc actor.Incarnation) {
	l.c.dir.Missed(k, inc)
	l.mu.Lock()
	defer l.mu.Unlock()
	if x := l.children[k]; x != nil && x.reserved == inc {
		x.reserved, x.typ = 0, ""
	}
	l.begin()
	l.out = appendFrame(l.out, func(b []byte) []byte { return appendIncarnation(append(b, frameRelease), k, inc) })
	l.urgent = true
	poll.Notify(l.kick)
}

func appendIncarnation(b []byte, k actor.Key, inc actor.Incarnation) []byte {
	return binary.AppendUvarint(appendKey(b, k), uint64(inc))
}

// reservation is the receiver's record of a reservation.
type reservation struct {
	inc     actor.Incarnation // 0 until granted; written under receiver.mu
	revoked bool              // guarded by receiver.mu
	release func()
}

// reserve grants or refuses a reservation.
func (in *receiver) reserve(x *child) error {
	if err := in.post(); err != nil {
		return err
	}
	if !in.awaitRoom() {
		return errWriterDone
	}
	k, res := x.Ref().Key(), &reservation{}
	inc, release := x.Reserve(func() {
		in.mu.Lock()
		defer in.mu.Unlock()
		if res.revoked = true; res.inc != 0 {
			in.queueFrame(func(b []byte) []byte { return appendIncarnation(append(b, frameRevoke), k, res.inc) })
		}
	})
	in.mu.Lock()
	if !res.revoked {
		res.inc, res.release = inc, release
	}
	in.queueFrame(func(b []byte) []byte {
		return binary.AppendUvarint(appendIncarnation(append(b, frameReserved), k, res.inc), uint64(x.Size()))
	})
	in.mu.Unlock()
	switch {
	case res.inc != 0:
		if old := in.reservations[k]; old != nil {
			old.release()
		}
		in.reservations[k] = res
	case inc != 0:
		release()
	}
	return nil
}

// release ends a reservation, after the casts that preceded it are in the mailbox.
func (in *receiver) release(k actor.Key, inc actor.Incarnation) error {
	err := in.post()
	if res := in.reservations[k]; res != nil && res.inc == inc {
		delete(in.reservations, k)
		res.release()
	}
	return err
}
