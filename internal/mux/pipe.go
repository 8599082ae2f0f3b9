package mux

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// resetDelay lets data that preceded a failure, such as an error response, reach the other side
// before the reset discards it.
const resetDelay = 100 * time.Millisecond

// Pipe copies between a and b until both directions end, then closes both. A half-close is passed
// on. A failure or the cancellation of ctx resets both, so that neither peer mistakes a truncated
// stream for a complete one.
func Pipe(ctx context.Context, a, b net.Conn) {
	var failed atomic.Bool
	done := make(chan error, 2)
	pass := func(to, from net.Conn) {
		err := copyConn(to, from)
		if err != nil {
			failed.Store(true)
		} else if c, ok := to.(interface{ CloseWrite() error }); ok && !failed.Load() {
			_ = c.CloseWrite() // the other direction notices a failed connection
		}
		done <- err
	}
	var copiers sync.WaitGroup
	defer copiers.Wait()
	copiers.Go(func() { pass(a, b) })
	copiers.Go(func() { pass(b, a) })
	for range 2 {
		select {
		case err := <-done:
			if err == nil {
				continue
			}
			time.Sleep(resetDelay)
		case <-ctx.Done():
		case <-carrierClosed(a):
		case <-carrierClosed(b):
		}
		Reset(a)
		Reset(b)
		return
	}
	a.Close()
	b.Close()
}

// carrierClosed reveals a failure that a half-closed stream no longer reports to its reader.
func carrierClosed(c net.Conn) <-chan struct{} {
	if s, ok := c.(stream); ok {
		return s.Session().CloseChan()
	}
	return nil
}

// Reset closes c so that its peer sees an error instead of EOF.
func Reset(c net.Conn) {
	if l, ok := c.(interface{ SetLinger(int) error }); ok {
		_ = l.SetLinger(0)
	}
	c.Close()
}

type bulkBuffer [maxFrame - 12]byte // a frame without its header

var bulkBuffers = sync.Pool{New: func() any { return new(bulkBuffer) }}

// copyConn is io.Copy with a large buffer only while data arrives in bulk, so that idle
// connections stay small.
func copyConn(to io.Writer, from io.Reader) error {
	step := func(buf []byte) (int, error) {
		n, err := from.Read(buf)
		if n > 0 {
			if _, err := to.Write(buf[:n]); err != nil {
				return n, err
			}
		}
		return n, err
	}
	small := make([]byte, 2048)
	for {
		n, err := step(small)
		if n == len(small) {
			bulk := bulkBuffers.Get().(*bulkBuffer)
			for err == nil && n >= len(small) {
				n, err = step(bulk[:])
			}
			bulkBuffers.Put(bulk)
		}
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}
