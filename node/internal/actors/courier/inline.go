package courier

import (
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/actors/actorhost"
)

const (
	// longTurn is how long an inline handler may run before another goroutine takes over reading.
	longTurn = time.Millisecond
	// A child whose inline handler exceeds quickTurn is not run inline for restFactor times that
	// duration, or for restTurns if reading had to be taken over.
	quickTurn  = 200 * time.Microsecond
	restFactor = 10
	restTurns  = time.Second
)

// inlineState lets a stream's reader run the handler of an isolated call itself, since waking
// another goroutine would double the cost. If the handler blocks, a watchdog takes over reading.
type inlineState struct {
	n       atomic.Uint64 // odd while a handler runs inline
	watched atomic.Bool   // the timer runs
	timer   *time.Timer
	seen    uint64 // n when the timer last fired

	// Owned by the reader:
	next actorhost.Turn
	of   *child
}

// turn runs the pending handler inline and reports whether this goroutine is still the reader.
func (in *receiver) turn() (reads bool) {
	t, began, returned := in.next, time.Now(), false
	in.next = actorhost.Turn{}
	n := in.n.Add(1)
	in.watch()
	defer func() {
		if reads = in.n.CompareAndSwap(n, n+1); !reads {
			return
		}
		if end := time.Now(); end.Sub(began) > quickTurn {
			in.of.inlineAfter = end.Add(restFactor * end.Sub(began))
		}
		if !returned { // runtime.Goexit
			go in.read()
		}
	}()
	t.Run()
	returned = true
	return
}

// watch arms the watchdog.
func (in *receiver) watch() {
	if !in.watched.Load() && !in.watched.Swap(true) {
		in.timer.Reset(longTurn)
	}
}

// watchdog takes over reading if the same handler has been running since the previous tick.
func (in *receiver) watchdog() {
	switch n := in.n.Load(); {
	case n != in.seen:
		in.seen = n
		in.timer.Reset(longTurn)
	case n%2 == 1 && in.n.CompareAndSwap(n, n+1):
		in.of.inlineAfter = time.Now().Add(restTurns)
		in.watched.Store(false)
		in.read()
	default:
		in.watched.Store(false)
		if in.n.Load() != n { // a new handler may be relying on the timer
			in.watch()
		}
	}
}
