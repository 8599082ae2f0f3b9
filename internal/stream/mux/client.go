package mux

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

// idleTimeout is how long an unused carrier at least stays open.
const idleTimeout = 30 * time.Second

// A Client opens streams to targets identified by K. It connects one carrier per target on demand.
type Client[K comparable] struct {
	connect func(context.Context, K) (io.ReadWriteCloser, error)
	ctx     context.Context
	cancel  context.CancelFunc
	owners  sync.WaitGroup

	mu       sync.Mutex
	carriers map[K]*carrier
	running  map[*carrier]bool // including those that Open no longer finds
}

type carrier struct {
	ready   chan struct{} // closed when session or err is set
	session *session
	err     error
	// open counts the connections. yamux forgets a stream after both FINs, although it may hold data.
	open atomic.Int64
	used bool // since the last idle check; guarded by Client.mu
}

// NewClient returns a client whose carriers last until ctx is canceled or Close is called. connect
// must have a timeout.
func NewClient[K comparable](ctx context.Context, connect func(context.Context, K) (io.ReadWriteCloser, error)) *Client[K] {
	ctx, cancel := context.WithCancel(ctx)
	return &Client[K]{connect: connect, ctx: ctx, cancel: cancel, carriers: map[K]*carrier{}, running: map[*carrier]bool{}}
}

// Open returns a connection to the target. request is nil unless the server expects one. The error
// is a *Refusal if the server refused the connection.
func (c *Client[K]) Open(ctx context.Context, target K, request any) (net.Conn, error) {
	cr := c.carrier(target)
	select {
	case <-cr.ready:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if cr.err != nil {
		return nil, cr.err
	}
	s, err := cr.session.OpenStream(ctx)
	if err != nil {
		if ctx.Err() == nil {
			c.detach(target, cr) // closed, or out of stream IDs
		}
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = s.Reset() })
	if request != nil {
		err = writeMessage(s, request)
	}
	if err == nil {
		err = readStatus(stream{Stream: s})
	}
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		_ = s.Reset()
		if r, ok := errors.AsType[*Refusal](err); ok && r.Code == Retired.Code {
			c.detach(target, cr)
		}
		return nil, err
	}
	cr.open.Add(1)
	return stream{s, sync.OnceFunc(func() { cr.open.Add(-1) })}, nil
}

// Ready reports whether the target has a carrier. If not, one is connected in the background.
func (c *Client[K]) Ready(target K) bool {
	cr := c.carrier(target)
	return poll.IsClosed(cr.ready) && cr.err == nil
}

// Flush waits until the servers have received everything that was written, or ctx is done.
func (c *Client[K]) Flush(ctx context.Context) {
	c.mu.Lock()
	carriers := slices.Collect(maps.Keys(c.running))
	c.mu.Unlock()
	for _, cr := range carriers {
		select {
		case <-cr.ready:
			if cr.err == nil {
				cr.session.flush(ctx)
			}
		default:
		}
	}
}

// Close closes all carriers. It must not be called concurrently with Open.
func (c *Client[K]) Close() {
	c.cancel()
	c.owners.Wait()
}

func (c *Client[K]) carrier(target K) *carrier {
	c.mu.Lock()
	defer c.mu.Unlock()
	cr := c.carriers[target]
	if cr == nil {
		cr = &carrier{ready: make(chan struct{})}
		c.carriers[target], c.running[cr] = cr, true
		c.owners.Go(func() {
			c.run(target, cr)
			c.mu.Lock()
			defer c.mu.Unlock()
			delete(c.running, cr)
		})
	}
	cr.used = true
	return cr
}

func (c *Client[K]) detach(target K, cr *carrier) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.carriers[target] == cr {
		delete(c.carriers, target)
	}
}

// run connects a carrier and owns it until it fails or is idle.
func (c *Client[K]) run(target K, cr *carrier) {
	defer c.detach(target, cr)
	var conn io.ReadWriteCloser
	if conn, cr.err = c.connect(c.ctx, target); cr.err == nil {
		cr.session, cr.err = newSession(conn, true)
	}
	if cr.err != nil {
		c.detach(target, cr) // before waiters retry
		close(cr.ready)
		return
	}
	close(cr.ready)
	defer cr.session.close()
	tick := time.NewTicker(idleTimeout)
	defer tick.Stop()
	for idle := false; !idle; {
		select {
		case <-c.ctx.Done():
			return
		case <-cr.session.CloseChan():
			return
		case <-tick.C:
			idle = c.detachIfIdle(target, cr)
		}
	}
	cr.session.flush(c.ctx)
}

// detachIfIdle reports whether a carrier can be closed. If so, Open no longer finds it.
func (c *Client[K]) detachIfIdle(target K, cr *carrier) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	busy := cr.open.Load() > 0
	idle := !busy && !cr.used
	cr.used = busy
	if idle && c.carriers[target] == cr {
		delete(c.carriers, target)
	}
	return idle
}
