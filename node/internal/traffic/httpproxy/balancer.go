package httpproxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// replicaWait is how long a request waits for a connection to any replica.
	replicaWait = 10 * time.Second
	// idleReuse is shorter than the keep-alive timeouts of common servers (gunicorn's is 2s), because a
	// request fails if the server closes its connection at the same moment.
	idleReuse = time.Second
	// maxReuse bounds how long a connection takes new requests.
	maxReuse = time.Minute
	// maxIdle bounds the idle connections to one replica.
	maxIdle = 256
	// answerWait is how long an upload waits for the replica's 100 Continue, and a failed one for its response.
	answerWait = time.Second
)

var (
	errUnavailable = errors.New("no replica is available")
	errClosed      = errors.New("the replica closed the connection without a response")
)

// pool holds the connections to one replica.
type pool struct {
	*http.Transport
	created time.Time
}

func (p *Proxy) pool(id any) *pool {
	p.mu.Lock()
	old := p.pools[id]
	if old != nil && time.Since(old.created) < maxReuse {
		p.mu.Unlock()
		return old
	}
	next := &pool{created: time.Now(), Transport: &http.Transport{DialContext: dial, Proxy: refuseRepeat, ExpectContinueTimeout: answerWait,
		DisableCompression: true, IdleConnTimeout: idleReuse, MaxIdleConnsPerHost: maxIdle, MaxResponseHeaderBytes: 1 << 20}}
	p.pools[id] = next
	p.mu.Unlock()
	if old != nil {
		old.CloseIdleConnections()
	}
	return next
}

// Retain closes the connections to all other replicas as soon as they are idle, because a stop signal
// waits for them.
func (p *Proxy) Retain(keep func(id any) bool) {
	var dropped []*pool
	p.mu.Lock()
	for id, pool := range p.pools {
		if !keep(id) {
			dropped = append(dropped, pool)
			delete(p.pools, id)
		}
	}
	p.mu.Unlock()
	for _, pool := range dropped {
		pool.CloseIdleConnections()
	}
}

// attempt is one call of Transport.RoundTrip.
type attempt struct {
	replica        Replica
	deadline       time.Time // of the dial
	begun          bool
	sent, answered atomic.Bool
}

type attemptKey struct{}

// dialError means that an attempt got no connection.
type dialError struct{ error }

func dial(ctx context.Context, _, _ string) (net.Conn, error) {
	a := ctx.Value(attemptKey{}).(*attempt)
	ctx, cancel := context.WithDeadline(ctx, a.deadline)
	defer cancel()
	conn, err := a.replica.Dial(ctx)
	if err != nil {
		return nil, dialError{err}
	}
	return &replicaConn{Conn: conn, closed: make(chan struct{})}, nil
}

// replicaConn delays the failure of a write. A replica that refuses an upload responds and closes, and a
// Transport discards that response if it sees the failure first.
type replicaConn struct {
	net.Conn
	closed chan struct{}
	once   sync.Once
}

func (c *replicaConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil {
		select {
		case <-c.closed:
		case <-time.After(answerWait):
		}
	}
	return n, err
}

func (c *replicaConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

func (c *replicaConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// refuseRepeat leaves repetitions to the balancer. A Transport would repeat a request on every idle
// connection, even a POST if it has an Idempotency-Key, and calls its Proxy function each time.
func refuseRepeat(r *http.Request) (*url.URL, error) {
	a := r.Context().Value(attemptKey{}).(*attempt)
	if a.begun {
		return nil, errClosed
	}
	a.begun = true
	return nil, nil
}

func (p *Proxy) send(r *http.Request, a *attempt) (*http.Response, error) {
	r = r.WithContext(httptrace.WithClientTrace(context.WithValue(r.Context(), attemptKey{}, a), &httptrace.ClientTrace{
		WroteHeaders:         func() { a.sent.Store(true) },
		GotFirstResponseByte: func() { a.answered.Store(true) },
	}))
	if r.Body != nil {
		r.Body = io.NopCloser(r.Body) // a failed dial would close it
	}
	return p.pool(a.replica.ID).RoundTrip(r)
}

// balancer sends requests to the replicas of a route.
type balancer struct {
	*Proxy
	route string
}

// RoundTrip repeats a request that was sent only once, and only if that is safe.
func (b balancer) RoundTrip(r *http.Request) (res *http.Response, err error) {
	b.waiting.Add(1)
	defer b.waiting.Add(-1)
	ctx, cancel := context.WithTimeout(r.Context(), replicaWait)
	defer cancel()
	deadline, _ := ctx.Deadline()
	repeatable := r.Body == nil && (r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions)
	failure := b.cluster.Try(ctx, b.route, func(replica Replica) error {
		a := &attempt{replica: replica, deadline: deadline}
		if res, err = b.send(r, a); err == nil {
			return nil
		}
		if unconnected, ok := errors.AsType[dialError](err); ok {
			return unconnected.error
		}
		switch {
		case ctx.Err() != nil || a.answered.Load():
			return nil
		case !a.sent.Load() && errors.Is(err, errClosed):
			return err
		case repeatable:
			repeatable = false
			return err
		}
		return nil
	})
	if failure != nil {
		return nil, fmt.Errorf("%w: %w", errUnavailable, failure)
	}
	return res, err
}
