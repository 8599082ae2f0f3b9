package mux

import (
	"context"
	"io"
	"net"
	"sync"
	"time"

	"github.com/libp2p/go-yamux/v5"
)

const (
	// idleTimeout is how long an unused carrier stays open.
	idleTimeout = 30 * time.Second
	// idleCheck is how often a carrier is checked for use. It is also the timeout of one that Reconnect
	// has replaced, because every carrier counts towards the server's limit.
	idleCheck = time.Second
)

// A Client opens streams to targets identified by K. It connects one carrier per target on demand.
type Client[K comparable] struct {
	connect func(context.Context, K) (io.ReadWriteCloser, error)
	ctx     context.Context
	cancel  context.CancelFunc
	owners  sync.WaitGroup

	mu       sync.Mutex
	carriers map[K]*carrier
}

type carrier struct {
	ready   chan struct{} // closed when session or err is set
	session *yamux.Session
	err     error
	usedAt  time.Time // guarded by Client.mu
}

// NewClient returns a client whose carriers last until ctx is canceled or Close is called. connect
// must have a timeout.
func NewClient[K comparable](ctx context.Context, connect func(context.Context, K) (io.ReadWriteCloser, error)) *Client[K] {
	ctx, cancel := context.WithCancel(ctx)
	return &Client[K]{connect: connect, ctx: ctx, cancel: cancel, carriers: map[K]*carrier{}}
}

// Open returns a connection to the target. The error is a *Refusal if the server refused it.
func (c *Client[K]) Open(ctx context.Context, target K) (net.Conn, error) {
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
	if err = readStatus(s); !stop() {
		err = ctx.Err()
	}
	if err != nil {
		_ = s.Reset()
		return nil, err
	}
	return stream{s}, nil
}

// Ready reports whether the target has a carrier. If not, one is connected in the background.
func (c *Client[K]) Ready(target K) bool {
	cr := c.carrier(target)
	select {
	case <-cr.ready:
		return cr.err == nil
	default:
		return false
	}
}

// Reconnect makes the next Open for the target use a new carrier. Open connections are unaffected.
func (c *Client[K]) Reconnect(target K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.carriers, target)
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
		c.carriers[target] = cr
		c.owners.Go(func() { c.run(target, cr) })
	}
	cr.usedAt = time.Now()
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
		defer conn.Close()
		cr.session, cr.err = yamux.Client(carrierConn{conn}, config(), nil)
	}
	close(cr.ready)
	if cr.err != nil {
		return
	}
	defer cr.session.Close()
	tick := time.NewTicker(idleCheck)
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
}

// detachIfIdle reports whether a carrier can be closed. If so, Open no longer finds it.
func (c *Client[K]) detachIfIdle(target K, cr *carrier) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch unused := time.Since(cr.usedAt); {
	case cr.session.NumStreams() > 0:
		cr.usedAt = time.Now()
	case c.carriers[target] != cr:
		return unused >= idleCheck
	case unused >= idleTimeout:
		delete(c.carriers, target)
		return true
	}
	return false
}
