package httpserver

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// connLimiter caps a server's connections to leave file descriptors for the node. At the limit, a
// new connection evicts the one that has been idle longest.
type connLimiter struct {
	limit int

	mu    sync.Mutex // guards the fields below
	conns map[net.Conn]*connState
}

// connState tracks whether a connection is idle, and since when.
type connState struct {
	served bool      // a request is in progress
	since  time.Time // time of the accept or the last response
}

func newConnLimiter(limit int) *connLimiter {
	return &connLimiter{limit: limit, conns: map[net.Conn]*connState{}}
}

// changed is the http.Server.ConnState hook.
func (c *connLimiter) changed(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch state {
	case http.StateNew:
		c.conns[conn] = &connState{since: time.Now()}
		if len(c.conns) > c.limit {
			c.evict(conn)
		}
	case http.StateClosed, http.StateHijacked:
		delete(c.conns, conn)
	}
}

// evict closes the connection that has waited longest, or else the newest one. c.mu is held.
func (c *connLimiter) evict(last net.Conn) {
	longest := last
	for conn, v := range c.conns {
		if !v.served && v.since.Before(c.conns[longest].since) {
			longest = conn
		}
	}
	delete(c.conns, longest)
	_ = longest.SetDeadline(time.Unix(1, 0)) // closing a TLS connection would wait for the client
	_ = socketOf(longest).Close()
}

// closeIdle closes connections without a request. Browsers open some in advance, and Shutdown would
// wait for them.
func (c *connLimiter) closeIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for conn, v := range c.conns {
		if !v.served {
			_ = socketOf(conn).Close()
		}
	}
}

// socketOf returns the connection underlying TLS.
func socketOf(conn net.Conn) net.Conn {
	if t, ok := conn.(interface{ NetConn() net.Conn }); ok {
		return t.NetConn()
	}
	return conn
}

type connKey struct{}

// with makes a connection's state available through its requests' contexts.
func (c *connLimiter) with(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, &connection{Conn: conn})
}

// connection is the value of connKey.
type connection struct {
	net.Conn
	passed atomic.Bool // see CheckOnce
}

// CheckOnce runs a check of a request's connection, unless an earlier request on it has passed. All callers must give the
// same check. For a request of another server than a Server, it always runs.
func CheckOnce(r *http.Request, check func() error) error {
	conn, known := r.Context().Value(connKey{}).(*connection)
	if known && conn.passed.Load() {
		return nil
	}
	err := check()
	if known && err == nil {
		conn.passed.Store(true)
	}
	return err
}

// serve marks the connection as active until the returned function is called.
func (c *connLimiter) serve(r *http.Request) (served func()) {
	conn := r.Context().Value(connKey{}).(*connection).Conn
	note := func(served bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if v := c.conns[conn]; v != nil {
			v.served, v.since = served, time.Now()
		}
	}
	note(true)
	return func() { note(false) }
}
