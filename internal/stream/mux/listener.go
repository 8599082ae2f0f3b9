package mux

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

const (
	acceptRetry = 100 * time.Millisecond
	// admitRetry is how often a listener without room looks for some.
	admitRetry = 10 * time.Millisecond
	// backlogTimeout is how long a stopping listener still accepts, because closing it resets the
	// connections in its queue.
	backlogTimeout = 20 * time.Millisecond
	// sweepInterval is how often a listener looks for clients that are gone.
	sweepInterval = 2 * time.Second
	// halfClosedTimeout is how long a half-closed connection may be idle while other clients wait for room.
	halfClosedTimeout = 5 * time.Second
)

// A Listener forwards the connections that clients open to a TCP port.
type Listener struct {
	// Slots limits the open connections. While there is no room, clients wait.
	Slots *Share
	// Timeout bounds the time from accepting a connection until Connect returns.
	Timeout time.Duration
	Connect func(ctx context.Context, client net.Conn) (Upstream, error)
	Report  func(error)
	// Settled, if set, is called once the socket is closed and every Connect has returned.
	Settled func()
}

// Socket is a listener with a deadline, such as a *net.TCPListener.
type Socket interface {
	net.Listener
	SetDeadline(time.Time) error
}

// Serve accepts connections until stop or ctx is done. It then closes l and waits for the open
// connections, which are reset when ctx is done.
func (f Listener) Serve(ctx, stop context.Context, l Socket) {
	var sweeper, conns, connects sync.WaitGroup
	var clients clientSet
	sweeping, cancel := context.WithCancel(ctx)
	sweeper.Go(func() {
		for poll.Next(sweeping, sweepInterval) {
			clients.sweep()
		}
	})
	defer func() {
		l.Close()
		connects.Wait()
		if f.Settled != nil {
			f.Settled()
		}
		conns.Wait()
		cancel()
		sweeper.Wait()
	}()
	defer context.AfterFunc(ctx, func() { l.Close() })()
	defer context.AfterFunc(stop, func() { _ = l.SetDeadline(time.Now().Add(backlogTimeout)) })()
	pending := make(chan struct{}, MaxPending)
	for last := false; !last; {
		conn, err := l.Accept()
		if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, net.ErrClosed) {
			return
		} else if err != nil {
			f.Report(err)
			time.Sleep(acceptRetry)
			continue
		}
		release := f.Slots.Take()
		for release == nil {
			clients.crowded.Store(true)
			if poll.Sleep(ctx, admitRetry) && stop.Err() == nil {
				release = f.Slots.Take()
			} else {
				release, last = func() {}, true // this client can no longer wait in the queue
			}
		}
		connects.Add(1)
		conns.Go(func() {
			defer release()
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			clients.conns.Store(conn, cancel)
			defer clients.conns.Delete(conn)
			connecting, connected := context.WithTimeout(ctx, f.Timeout)
			pending <- struct{}{}
			upstream, err := f.Connect(connecting, conn)
			<-pending
			connected()
			connects.Done()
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

// clientSet holds the open connections of a listener.
type clientSet struct {
	conns   sync.Map    // net.Conn → context.CancelFunc
	crowded atomic.Bool // a client has waited for room since the last sweep
}

// sweep ends the connections whose client is gone. Nothing else notices that while a connection
// waits for its target, or after the client's FIN. A FIN alone may be a half-close, so it counts only
// if the room is needed; otherwise TCP keepalive decides.
func (s *clientSet) sweep() {
	crowded := s.crowded.Swap(false)
	for conn, cancel := range s.conns.Range {
		if failed, idle := inspect(conn.(net.Conn)); failed || crowded && idle >= halfClosedTimeout {
			cancel.(context.CancelFunc)()
		}
	}
}
