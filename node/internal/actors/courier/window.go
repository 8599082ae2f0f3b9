package courier

import (
	"context"
	"time"

	"github.com/supnode/supnode/actor"
)

// firstCasts is the window size until the peer reports the real one.
const firstCasts = 64

// window is the sender's flow-control state for one remote child.
type window struct {
	era    int    // the peerConn.era in which number is valid
	number uint64 // on the stream
	sent   uint64 // casts
	taken  uint64 // casts dequeued by the child
	size   uint64 // 0 = unlimited
	full   bool   // the peer confirmed that the mailbox is full

	reserved actor.Incarnation // 0 = no reservation
	pending  *pendingReservation

	// Cached frame header of the previous cast:
	head []byte
	typ  string
	inc  actor.Incarnation

	asked   time.Time
	updated chan struct{} // closed by the next update; nil if none was requested
}

func (x *window) hasRoom() bool { return x.size == 0 || x.sent-x.taken < x.size }

// update applies a window update. answers means that it responds to a request.
func (x *window) update(taken, size uint64, answers bool) {
	if taken > x.sent {
		return // refers to a previous stream
	}
	x.taken, x.size = taken, size
	if x.hasRoom() || answers {
		x.full = !x.hasRoom()
		x.wake()
	}
}

func (x *window) wake() {
	if x.updated != nil {
		close(x.updated)
		x.updated = nil
	}
}

// requestWindow asks the peer for a window update. mu is held, and released while waiting.
func (l *peerConn) requestWindow(ctx context.Context, x *window) error {
	if x.full {
		return actor.ErrBusy
	}
	if x.updated == nil {
		x.updated, x.asked = make(chan struct{}), time.Now()
		l.queueFrame(frameWindowRequest, x.number)
	}
	updated := x.updated
	late := time.After(l.c.askTimeout() - time.Since(x.asked))
	l.mu.Unlock()
	defer l.mu.Lock()
	select {
	case <-updated:
		return nil
	case <-late:
	case <-ctx.Done():
	}
	return actor.ErrBusy
}

// window returns the window of a child, registering it on the stream if necessary. mu is held.
func (l *peerConn) window(r *route, to actor.Ref) *window {
	if len(l.children)+len(l.types) >= maxNames {
		l.forget()
		l.introduce(frameReset, func(b []byte) []byte { return b })
	}
	if r.window != nil && r.window.era == l.era {
		return r.window
	}
	k := to.Key()
	x := l.children[k]
	if x == nil {
		x = &window{era: l.era, number: uint64(len(l.children)), size: firstCasts}
		l.children[k] = x
		l.introduce(frameChild, func(b []byte) []byte { return appendKey(b, k) })
	}
	r.window = x
	return x
}

// typeNumber returns the stream's number for a message type. mu is held.
func (l *peerConn) typeNumber(typ string) uint64 {
	if typ == l.lastType {
		return l.lastN
	}
	n, ok := l.types[typ]
	if !ok {
		n = uint64(len(l.types))
		l.types[typ] = n
		l.introduce(frameType, func(b []byte) []byte { return append(b, typ...) })
	}
	l.lastType, l.lastN = typ, n
	return n
}

// introduce registers the next child or type number with the peer.
func (l *peerConn) introduce(what byte, name func([]byte) []byte) {
	l.begin()
	l.out = appendFrame(l.out, func(b []byte) []byte { return name(append(b, what)) })
}

// forget resets the child and type numbering.
func (l *peerConn) forget() {
	l.wakeAll()
	l.children, l.types, l.lastType = map[actor.Key]*window{}, map[string]uint64{}, ""
	l.era++
}

// wakeAll wakes all senders that wait for a window update or a reservation.
func (l *peerConn) wakeAll() {
	for _, x := range l.children {
		x.settle(false)
		x.wake()
	}
}
