package inplace

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

const (
	// Grace is how long open connections may take to finish before a restart closes them.
	Grace = 2 * time.Second
	// firstRequestWait is how long a connection without a request delays a restart. Browsers and
	// connection pools open some in advance.
	firstRequestWait = 500 * time.Millisecond
	pollInterval     = 2 * time.Millisecond
)

// Socket is a TCP or Unix listener.
type Socket interface {
	net.Listener
	syscall.Conn
	SetDeadline(time.Time) error
}

// A Gate pauses a group of listeners. The zero value is open.
type Gate struct {
	mu        sync.Mutex // guards the rest, and the mutable fields of the listeners
	listeners map[*listener]bool
	requests  map[net.Conn]time.Time // when it was accepted, or zero once it has a request
	pausing   chan struct{}          // closed by Pause
	resumed   chan struct{}          // nil unless paused
}

// listener is a socket behind a gate. One goroutine calls Accept.
type listener struct {
	Socket
	gate   *Gate
	name   string
	closed chan struct{}

	deadline time.Time // set by the owner
	busy     bool      // the owner is accepting a connection, or has not come back for the next one
}

// Add returns a socket whose Accept blocks while the gate is paused. Save hands it over under name.
func (g *Gate) Add(name string, s Socket) Socket {
	l := &listener{Socket: s, gate: g, name: name, closed: make(chan struct{})}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.listeners == nil {
		g.listeners = map[*listener]bool{}
	}
	g.listeners[l] = true
	l.applyDeadline()
	return l
}

// Watch makes Pause wait for the requests of a server whose Handler is set. While the gate is paused,
// each response closes its connection, so that the client's next request waits in the listen queue.
func (g *Gate) Watch(s *http.Server) {
	handler, changed := s.Handler, s.ConnState
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if poll.IsClosed(g.Pausing()) {
			w.Header().Set("Connection", "close")
		}
		handler.ServeHTTP(w, r)
	})
	s.ConnState = func(conn net.Conn, state http.ConnState) {
		if changed != nil {
			changed(conn, state)
		}
		g.track(conn, state)
	}
}

func (g *Gate) track(conn net.Conn, state http.ConnState) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.requests == nil {
		g.requests = map[net.Conn]time.Time{}
	}
	switch state {
	case http.StateNew:
		g.requests[conn] = time.Now()
	case http.StateActive:
		g.requests[conn] = time.Time{}
	default:
		delete(g.requests, conn)
	}
}

// Pausing returns a channel that is closed while the gate is paused, so that streams can end.
func (g *Gate) Pausing() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.pausing == nil {
		g.pausing = make(chan struct{})
	}
	return g.pausing
}

// Pause stops accepting. It waits until the owners of the listeners have taken on their last
// connections and the tracked requests have ended, or until ctx is done.
func (g *Gate) Pause(ctx context.Context) (resume func()) {
	g.setPaused(true)
	Await(ctx, g.idle)
	return func() { g.setPaused(false) }
}

func (g *Gate) setPaused(paused bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if paused {
		if g.pausing == nil {
			g.pausing = make(chan struct{})
		}
		close(g.pausing)
		g.resumed = make(chan struct{})
	} else {
		close(g.resumed)
		g.pausing, g.resumed = nil, nil
	}
	for l := range g.listeners {
		l.applyDeadline()
	}
}

func (g *Gate) idle() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for l := range g.listeners {
		if l.busy {
			return false
		}
	}
	for _, accepted := range g.requests {
		if accepted.IsZero() || time.Since(accepted) < firstRequestWait {
			return false
		}
	}
	return true
}

// Save adds the open listeners to a handover.
func (g *Gate) Save(h *Handover) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for l := range g.listeners {
		h.KeepListener(l.name, l.Socket)
	}
}

// Await polls a condition until it holds or ctx is done, and reports whether it holds.
func Await(ctx context.Context, condition func() bool) bool {
	for !condition() {
		if !poll.Sleep(ctx, pollInterval) {
			return false
		}
	}
	return true
}

// applyDeadline interrupts Accept if the gate is paused. It requires the gate's lock.
func (l *listener) applyDeadline() {
	deadline := l.deadline
	if l.gate.resumed != nil {
		deadline = time.Unix(1, 0)
	}
	_ = l.Socket.SetDeadline(deadline) // fails only if the socket is closed, which Accept reports
}

func (l *listener) SetDeadline(t time.Time) error {
	l.gate.mu.Lock()
	defer l.gate.mu.Unlock()
	l.deadline = t
	l.applyDeadline()
	return nil
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		l.gate.mu.Lock()
		resumed := l.gate.resumed
		expired := !l.deadline.IsZero() && !time.Now().Before(l.deadline)
		l.busy = resumed == nil
		l.gate.mu.Unlock()
		switch {
		case expired:
			return nil, os.ErrDeadlineExceeded
		case resumed == nil:
			if conn, err := l.Socket.Accept(); !errors.Is(err, os.ErrDeadlineExceeded) {
				return conn, err
			}
		default:
			select {
			case <-resumed:
			case <-l.closed:
				return nil, net.ErrClosed
			}
		}
	}
}

func (l *listener) Close() error {
	l.gate.mu.Lock()
	if l.gate.listeners[l] {
		delete(l.gate.listeners, l)
		close(l.closed)
	}
	l.gate.mu.Unlock()
	return l.Socket.Close()
}
