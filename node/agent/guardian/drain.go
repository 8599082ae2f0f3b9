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

// exitTime is the part of a long stop timeout that is kept for the time after the stop signal.
const exitTime = int64(sup.DefaultShutdownTimeout)

// ExtendDrain lets all connections of an incarnation delay its stop signal as the requests of a route
// do: for the stop timeout, less a quarter of it or five seconds, whichever is shorter.
func (r *Runner) ExtendDrain(k sup.Key, inc sup.Incarnation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.tasks[id{k, inc}]; c != nil {
		c.routed = true
	}
}

// BeginLeave keeps later stops within their timeout, because the node plans its shutdown with those.
func (r *Runner) BeginLeave() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leaving = true
}

// DetachForRequests is like Detach for a connection of a route, which closes as soon as its requests
// are done. A stop therefore waits longer for it than for other connections.
func (c *trackedConn) DetachForRequests() (socket *net.TCPConn, release func()) {
	r := c.runner
	r.mu.Lock()
	defer r.mu.Unlock()
	c.task.requests++
	return c.TCPConn, sync.OnceFunc(func() {
		r.mu.Lock()
		c.task.requests--
		drained := c.task.stop && c.task.requests == 0
		r.mu.Unlock()
		c.release()
		if drained {
			r.touch(c.task.id(), func(*task) {})
		}
	})
}

func (c *task) hasRequests() bool { return c.requests > 0 || c.routed && c.conns > 0 }

// scheduleStop sets the deadlines of a stop that is ordered now. It requires the runner's lock.
func (r *Runner) scheduleStop(c *task, now agent.Instant, timeout int64) {
	end, connsBy, requestsBy := never, now+int64(maxDrain), never
	switch {
	case timeout < 0: // an endless response must not hold back the signal forever
		requestsBy = now + int64(mux.RequestDrain)
	case timeout == exitTime && timeout == c.spawn.ShutdownTimeout && !r.leaving && c.hasRequests():
		// The default is too short for a slow request, so it begins only with the stop signal.
		requestsBy = now + int64(mux.RequestDrain)
		end = requestsBy + timeout
	default:
		end = now + timeout
		connsBy, requestsBy = min(connsBy, now+timeout/4), end-min(exitTime, timeout/4)
	}
	if c.stop {
		connsBy, requestsBy = min(connsBy, c.drainBy), min(requestsBy, c.requestsBy)
	}
	c.drainBy, c.requestsBy = connsBy, requestsBy
	if !c.stop || end < c.stopBy || timeout == 0 { // 0 also overrides EXTEND_TIMEOUT_USEC
		c.stop, c.stopBy, c.stopIn = true, end, timeout
	}
}

// drainDeadline returns until when the open connections delay the stop signal, or 0 if there are none. It
// requires the runner's lock.
func (c *task) drainDeadline() agent.Instant {
	switch {
	case c.hasRequests():
		return max(c.requestsBy, c.drainBy)
	case c.conns > 0:
		return c.drainBy
	}
	return 0
}

// maxWebSocketGrace is the longest that WebSockets stay open after the stop signal.
const maxWebSocketGrace = 10 * time.Second

// webSockets ends the WebSockets of a command. Some servers close theirs after the stop signal, but others
// wait for their clients, and would be killed.
type webSockets struct {
	open  context.Context
	close context.CancelFunc
	timer *time.Timer
}

// WebSocketContext returns a context that ends when a stopping incarnation has had its time to close its
// WebSockets. It does not end if the command exits, because its last frames may still be on their way.
func (r *Runner) WebSocketContext(k sup.Key, inc sup.Incarnation) context.Context {
	if c := r.findTask(k, inc); c != nil {
		return c.webSockets.open
	}
	return context.Background()
}

// closeWithin leaves a command that has just got its stop signal a quarter of its time without WebSockets.
func (w *webSockets) closeWithin(left time.Duration) {
	w.timer = time.AfterFunc(min(left-left/4, maxWebSocketGrace), w.close)
}
