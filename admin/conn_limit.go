package admin

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

// crowd bounds the connections of a server, so that the files that a process may open are there for the node's own. Where
// one more comes, the one that has waited longest without a request is closed.
type crowd struct {
	most int

	mu      sync.Mutex // guards what follows
	present map[net.Conn]*visitor
}

// visitor is a connection. Its requests come one after the other.
type visitor struct {
	served bool      // a request of it is being served
	since  time.Time // when it came, or was answered last
}

func newCrowd(most int) *crowd { return &crowd{most: most, present: map[net.Conn]*visitor{}} }

// changed is the server's hook: connections come and go.
func (c *crowd) changed(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch state {
	case http.StateNew:
		c.present[conn] = &visitor{since: time.Now()}
		if len(c.present) > c.most {
			c.dismiss(conn)
		}
	case http.StateClosed, http.StateHijacked:
		delete(c.present, conn)
	}
}

// dismiss closes the connection that has waited longest, or else the one that came last. c.mu is held.
func (c *crowd) dismiss(last net.Conn) {
	longest := last
	for conn, v := range c.present {
		if !v.served && v.since.Before(c.present[longest].since) {
			longest = conn
		}
	}
	delete(c.present, longest)
	_ = longest.SetDeadline(time.Unix(1, 0)) // of TLS a Close would wait for the client
	_ = socketOf(longest).Close()
}

// disperse closes the connections that have no request: browsers open some in advance, and Shutdown would wait for them.
func (c *crowd) disperse() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for conn, v := range c.present {
		if !v.served {
			_ = socketOf(conn).Close()
		}
	}
}

// socketOf is what is beneath TLS.
func socketOf(conn net.Conn) net.Conn {
	if t, ok := conn.(interface{ NetConn() net.Conn }); ok {
		return t.NetConn()
	}
	return conn
}

type connKey struct{}

// with makes a connection known to its requests.
func (c *crowd) with(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// serve notes that a request is served until the function returned is called.
func (c *crowd) serve(r *http.Request) (served func()) {
	conn, _ := r.Context().Value(connKey{}).(net.Conn)
	note := func(served bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if v := c.present[conn]; v != nil {
			v.served, v.since = served, time.Now()
		}
	}
	note(true)
	return func() { note(false) }
}
