package mux

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"time"
)

const (
	acceptRetry = 100 * time.Millisecond
	// backlogTimeout is how long a stopping listener still accepts, because closing it resets the
	// connections in its queue.
	backlogTimeout = 20 * time.Millisecond
)

// A Listener forwards the connections that clients open to a TCP port.
type Listener struct {
	// Open has an element for each open connection, and may be shared. While it is full, clients wait.
	Open chan struct{}
	// Timeout bounds the time from accepting a connection until Connect returns.
	Timeout time.Duration
	Connect func(ctx context.Context, client net.Conn) (Upstream, error)
	Report  func(error)
}

// Socket is a listener with a deadline, such as a *net.TCPListener.
type Socket interface {
	net.Listener
	SetDeadline(time.Time) error
}

// Serve accepts connections until stop or ctx is done. It then closes l and waits for the open
// connections, which are reset when ctx is done.
func (f Listener) Serve(ctx, stop context.Context, l Socket) {
	var conns sync.WaitGroup
	defer conns.Wait()
	defer l.Close()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	defer context.AfterFunc(stop, func() { _ = l.SetDeadline(time.Now().Add(backlogTimeout)) })()
	pending := make(chan struct{}, MaxPending)
	for {
		conn, err := l.Accept()
		if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed) {
			return
		} else if err != nil {
			f.Report(err)
			time.Sleep(acceptRetry)
			continue
		}
		if !f.admit(ctx, stop) {
			Reset(conn)
			return
		}
		conns.Go(func() {
			defer func() { <-f.Open }()
			connecting, cancel := context.WithTimeout(ctx, f.Timeout)
			pending <- struct{}{}
			upstream, err := f.Connect(connecting, conn)
			<-pending
			cancel()
			if err == nil {
				upstream(ctx, conn)
				return
			}
			if ctx.Err() == nil {
				f.Report(err)
			}
			Reset(conn)
		})
	}
}

// admit waits for room in Open, unless the listener is stopping.
func (f Listener) admit(ctx, stop context.Context) bool {
	select {
	case f.Open <- struct{}{}:
		return true
	default:
	}
	select {
	case f.Open <- struct{}{}:
		return true
	case <-stop.Done():
	case <-ctx.Done():
	}
	return false
}
