//go:build linux

package guardian

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/mux"
	"github.com/supnode/supnode/node/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// webSockets ends the WebSockets of a command. Some servers close theirs after the stop signal. Others wait
// for their clients before they save their data, so that wait is added to the stop timeout.
type webSockets struct {
	open  context.Context
	close context.CancelFunc
	timer *time.Timer

	// The runner's lock guards these.
	count  int
	stopBy agent.Instant // the extended stop deadline, or 0
}

// WebSocketContext returns a context that ends when a stopping incarnation has had its time to close its
// WebSockets. It does not end if the command exits, because its last frames may still be on their way.
func (r *Runner) WebSocketContext(k sup.Key, inc sup.Incarnation) context.Context {
	if c := r.findTask(k, inc); c != nil {
		return c.webSockets.open
	}
	return context.Background()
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
		drained := c.task.stop && sockets.count == 0
		r.mu.Unlock()
		c.release()
		if drained {
			r.touch(c.task.id(), func(*task) {})
		}
	})
}

// beginWebSocketGrace gives a command that gets its stop signal now some time to close its WebSockets. end is
// the deadline of the stop. It requires the runner's lock.
func (c *task) beginWebSocketGrace(now, end agent.Instant) {
	left := time.Duration(end - now)
	grace := min(left-left/4, mux.WebSocketDrain)
	c.webSockets.timer = time.AfterFunc(grace, c.webSockets.close)
	if c.webSockets.count > 0 && c.stopIn > 0 {
		// They may have delayed the signal too. Requests that did so have used their share of the timeout.
		c.webSockets.stopBy = min(now+c.stopIn, c.stopBy+int64(maxDrain)) + int64(grace)
	}
}

// killDeadline returns when a stopping command is killed. It requires the runner's lock.
func (r *Runner) killDeadline(c *task, now agent.Instant) agent.Instant {
	deadline, sockets := max(c.stopBy, c.notify.stopBy), &c.webSockets
	if sockets.count == 0 && c.stopIn > 0 { // the timeout counts from the end of the last one
		sockets.stopBy = min(sockets.stopBy, now+c.stopIn)
	}
	if r.leaving { // the node has planned its shutdown with the plain timeouts
		return deadline
	}
	return max(deadline, sockets.stopBy)
}
