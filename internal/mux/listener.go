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
	// Reserve is how many further connections this listener accepts while Open is full.
	Reserve int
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
	pending, reserve := make(chan struct{}, MaxPending), make(chan struct{}, f.Reserve)
	for {
		conn, err := l.Accept()
		if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed) {
			return
		} else if err != nil {
			f.Report(err)
			time.Sleep(acceptRetry)
			continue
		}
		counted := f.admit(ctx, stop, reserve)
		if counted == nil {
			Reset(conn)
			return
		}
		conns.Go(func() {
			defer func() { <-counted }()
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

// admit waits for room in Open or in reserve, and returns the one that it took. It returns nil if the
// listener is stopping.
func (f Listener) admit(ctx, stop context.Context, reserve chan struct{}) chan struct{} {
	select {
	case f.Open <- struct{}{}:
		return f.Open
	default:
	}
	select {
	case f.Open <- struct{}{}:
		return f.Open
	case reserve <- struct{}{}:
		return reserve
	case <-stop.Done():
	case <-ctx.Done():
	}
	return nil
}
