//go:build linux

package guardian

import (
	"net"
	"sync"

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
