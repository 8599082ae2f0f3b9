package mux

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

// DrainTimeout is how long Drain waits for connections that are idle.
const DrainTimeout = 2 * time.Second

// RequestDrain is how long the requests of a route delay the stop of a command that has the default
// shutdown_timeout.
const RequestDrain = 25 * time.Second

// WebSocketDrain is the longest that the WebSockets of a command stay open after its stop signal.
const WebSocketDrain = 10 * time.Second

// Volume counts the bytes that were received from clients and sent to them.
type Volume struct{ Received, Sent atomic.Uint64 }

func (v *Volume) add(toServer bool, n int) {
	switch {
	case v == nil:
	case toServer:
		v.Received.Add(uint64(n))
	default:
		v.Sent.Add(uint64(n))
	}
}

// Traffic tells whether any of a group of connections is in use. The zero value is ready to use.
type Traffic struct {
	busy  atomic.Int64 // writes in progress, and connections whose client spoke last
	moved atomic.Bool
}

// Active reports whether a client is waiting for a response, or data has moved since the last call.
func (t *Traffic) Active() bool { return t.moved.Swap(false) || t.busy.Load() > 0 }

// Request counts a request whose data Pipe does not see, until done is called.
func (t *Traffic) Request() (done func()) {
	t.busy.Add(1)
	return func() {
		t.moved.Store(true)
		t.busy.Add(-1)
	}
}

// Drain waits until no connection is open, all have become idle, or ctx is done.
func (t *Traffic) Drain(ctx context.Context, open func() bool) {
	used := time.Now()
	for busy := true; busy; {
		if t.Active() {
			used = time.Now()
		}
		busy = open() && time.Since(used) < DrainTimeout
		// The pause after the last connection lets its carrier send what is queued.
		if !poll.Sleep(ctx, 50*time.Millisecond) {
			return
		}
	}
}

// flow is the part of one connection in a Traffic, which may be nil.
type flow struct {
	*Traffic
	volume  *Volume
	waiting atomic.Bool
}

// setWaiting records whether the client awaits a response.
func (x *flow) setWaiting(waiting bool) {
	switch {
	case x.Traffic == nil || x.waiting.Swap(waiting) == waiting:
	case waiting:
		x.busy.Add(1)
	default:
		x.moved.Store(true)
		x.busy.Add(-1)
	}
}

// sending brackets a write to the server or to the client.
func (x *flow) sending(toServer bool, write func() error) error {
	if x.Traffic == nil {
		return write()
	}
	x.busy.Add(1)
	defer x.busy.Add(-1)
	defer x.moved.Store(true)
	x.setWaiting(toServer)
	return write()
}
