package mux

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// resetDelay lets data that preceded a failure, such as an error response, reach the other side
// before the reset discards it.
const resetDelay = 100 * time.Millisecond

// Pipe copies between a and b until both directions end, then closes both. A half-close is passed
// on. A failure or the cancellation of ctx resets both, so that neither peer mistakes a truncated
// stream for a complete one. A direction that arrived in full is delivered even if its carrier
// then closes.
func Pipe(ctx context.Context, a, b net.Conn) { (*Traffic)(nil).Pipe(ctx, a, b, nil) }

// Pipe is like the function Pipe, and counts the data between the client a and the server b. volume
// may be nil.
func (t *Traffic) Pipe(ctx context.Context, a, b net.Conn, volume *Volume) {
	x := &flow{Traffic: t, volume: volume}
	defer x.setWaiting(false)
	setLinger(a, 0) // so that the kernel resets them if this process dies
	setLinger(b, 0)
	var failed atomic.Bool
	pass := func(to, from net.Conn, toServer bool, done chan<- error) {
		err := copyConn(to, from, x, toServer)
		if !toServer {
			x.setWaiting(false) // no response will come
		}
		if err != nil {
			failed.Store(true)
		} else if c, ok := to.(interface{ CloseWrite() error }); ok && !failed.Load() {
			_ = c.CloseWrite() // the other direction notices a failed connection
		}
		done <- err
	}
	var copiers sync.WaitGroup
	defer copiers.Wait()
	fromA, fromB := make(chan error, 1), make(chan error, 1)
	copiers.Go(func() { pass(b, a, true, fromA) })
	copiers.Go(func() { pass(a, b, false, fromB) })
	var lost <-chan struct{} // a stream that has reached EOF no longer reports a failure to its reader
	for range 2 {
		var err error
		select {
		case err = <-fromA:
			lost = carrierClosed(a)
		case err = <-fromB:
			lost = carrierClosed(b)
		case <-lost:
			closeAfterEOF(a)
			closeAfterEOF(b)
			return
		case <-ctx.Done():
			err = ctx.Err()
		}
		if err != nil {
			if ctx.Err() == nil {
				time.Sleep(resetDelay)
			}
			Reset(a)
			Reset(b)
			return
		}
	}
	closeGracefully(a)
	closeGracefully(b)
}

// setLinger sets the option of a socket, and ignores a stream.
func setLinger(c net.Conn, seconds int) {
	if socket, ok := c.(interface {
		syscall.Conn
		SetLinger(int) error
	}); ok {
		_ = socket.SetLinger(seconds) // the next use of a failed socket reports it
	}
}

func closeGracefully(c net.Conn) {
	setLinger(c, -1)
	c.Close()
}

func carrierClosed(c net.Conn) <-chan struct{} {
	if s, ok := c.(stream); ok {
		return s.Session().CloseChan()
	}
	return nil
}

// closeAfterEOF lets the peer of c read what was sent, and makes its writes fail.
func closeAfterEOF(c net.Conn) {
	if s, ok := c.(stream); ok {
		_ = s.Reset() // yamux keeps data that preceded a FIN, and would silently discard writes
	}
	closeGracefully(c)
}

// Reset closes c so that its peer sees an error instead of EOF.
func Reset(c net.Conn) {
	if l, ok := c.(interface{ SetLinger(int) error }); ok {
		_ = l.SetLinger(0)
	}
	c.Close()
}
