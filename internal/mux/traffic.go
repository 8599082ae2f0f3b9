package mux

import "sync/atomic"

// Traffic tells whether any of a group of connections is in use. The zero value is ready to use.
type Traffic struct {
	busy  atomic.Int64 // writes in progress, and connections whose client spoke last
	moved atomic.Bool
}

// Active reports whether a client is waiting for a response, or data has moved since the last call.
func (t *Traffic) Active() bool { return t.moved.Swap(false) || t.busy.Load() > 0 }

// flow is the part of one connection in a Traffic, which may be nil.
type flow struct {
	*Traffic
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
