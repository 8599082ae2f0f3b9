//go:build linux

package guardian

import (
	"context"
	"errors"
	"net"
	"sync"

	sup "github.com/supnode/supnode/supervisor"
)

// addConn counts a new connection to an incarnation, unless that is stopping or not running.
func (r *Runner) addConn(name id) (*task, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.tasks[name]
	switch {
	case t == nil || r.byPID[t.process.pid] != t:
		return nil, errors.New("the command is not running")
	case t.stop.requested:
		return nil, errors.New("the command is stopping")
	}
	t.drain.conns++
	return t, nil
}

// removeConn undoes addConn. The last connection of a stopping command ends its drain.
func (r *Runner) removeConn(t *task) {
	r.mu.Lock()
	t.drain.conns--
	drained := t.stop.requested && t.drain.conns == 0
	r.mu.Unlock()
	if drained {
		r.revisit(t)
	}
}

// trackedConn is a connection to a command that delays its stop signal until release is called.
type trackedConn struct {
	*net.TCPConn
	runner  *Runner
	task    *task
	release func()
}

func (c *trackedConn) Close() error {
	defer c.release()
	return c.TCPConn.Close()
}

// Detach returns the socket, so that it can be passed to another process and closed here. The
// connection counts as open until release is called.
func (c *trackedConn) Detach() (socket *net.TCPConn, release func()) { return c.TCPConn, c.release }

// DetachForRequests is like Detach for a connection of a route, which closes as soon as its requests
// are done. A stop therefore waits longer for it than for other connections.
func (c *trackedConn) DetachForRequests() (socket *net.TCPConn, release func()) {
	r := c.runner
	r.mu.Lock()
	defer r.mu.Unlock()
	c.task.drain.requests++
	return c.TCPConn, sync.OnceFunc(func() {
		r.mu.Lock()
		c.task.drain.requests--
		drained := c.task.stop.requested && c.task.drain.requests == 0
		r.mu.Unlock()
		c.release()
		if drained {
			r.revisit(c.task)
		}
	})
}

// DetachForWebSocket is like Detach for a WebSocket of a route.
func (c *trackedConn) DetachForWebSocket() (socket *net.TCPConn, release func()) {
	r, sockets := c.runner, &c.task.webSockets
	r.mu.Lock()
	defer r.mu.Unlock()
	sockets.count++
	return c.TCPConn, sync.OnceFunc(func() {
		r.mu.Lock()
		sockets.count--
		drained := c.task.stop.requested && sockets.count == 0
		r.mu.Unlock()
		c.release()
		if drained {
			r.revisit(c.task)
		}
	})
}

// WebSocketContext returns a context that ends when a stopping incarnation has had its time to close its
// WebSockets. It does not end if the command exits, because its last frames may still be on their way.
func (r *Runner) WebSocketContext(k sup.Key, inc sup.Incarnation) context.Context {
	if t := r.findTask(k, inc); t != nil {
		return t.webSockets.open
	}
	return context.Background()
}
