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
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/stream/mux"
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
	errTimeout     = errors.New("the replica did not answer within the route's response_timeout")
)

// pool holds the connections to one replica.
type pool struct {
	*http.Transport
	created time.Time
	rules   string // see Replica.Rules
}

func newTransport(responseTimeout time.Duration) *http.Transport {
	return &http.Transport{DialContext: dial, Proxy: refuseRepeat, ExpectContinueTimeout: answerWait,
		ResponseHeaderTimeout: responseTimeout,
		DisableCompression:    true, IdleConnTimeout: idleReuse, MaxIdleConnsPerHost: maxIdle, MaxResponseHeaderBytes: 1 << 20}
}

func (p *Proxy) pool(r Replica, responseTimeout time.Duration) *pool {
	p.mu.Lock()
	old := p.pools[r.ID]
	if old != nil && time.Since(old.created) < maxReuse && old.ResponseHeaderTimeout == responseTimeout && old.rules == r.Rules {
		p.mu.Unlock()
		return old
	}
	next := &pool{created: time.Now(), Transport: newTransport(responseTimeout), rules: r.Rules}
	p.pools[r.ID] = next
	p.mu.Unlock()
	if old != nil {
		old.CloseIdleConnections()
	}
	return next
}

// Retain ends the streams of all other replicas, and closes their connections as soon as they are idle,
// because a stop signal waits for them. It also ends the streams whose clients the table no longer admits.
func (p *Proxy) Retain(keep func(id any) bool) {
	var closers []func()
	p.mu.Lock()
	p.keep = keep
	for id, pool := range p.pools {
		if !keep(id) {
			closers = append(closers, pool.CloseIdleConnections)
			delete(p.pools, id)
		}
	}
	for stream := range p.streams {
		if end := p.review(stream); end != nil {
			closers = append(closers, end)
		}
	}
	p.mu.Unlock()
	for _, end := range closers {
		end()
	}
}

// attempt is one call of Transport.RoundTrip.
type attempt struct {
	replica        Replica
	deadline       time.Time     // of the dial
	timeout        time.Duration // of the response
	repeated       bool
	webSocket      bool
	begun          bool
	conn           net.Conn
	reused         bool // conn has carried an earlier request
	sent, answered atomic.Bool
}

type attemptKey struct{}

// DialsWebSocket reports whether the context of Replica.Dial is that of a WebSocket. Such a connection
// carries no other request, and Retain leaves it open for a while, so that the replica can send its close frame.
func DialsWebSocket(ctx context.Context) bool { return ctx.Value(attemptKey{}).(*attempt).webSocket }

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
		GotConn:              func(info httptrace.GotConnInfo) { a.conn, a.reused = info.Conn, info.Reused },
		WroteHeaders:         func() { a.sent.Store(true) },
		GotFirstResponseByte: func() { a.answered.Store(true) },
	}))
	if r.Body != nil {
		r.Body = io.NopCloser(r.Body) // a failed dial would close it
	}
	if a.webSocket || a.repeated { // after a failure, the other idle connections may be closed too
		single := newTransport(a.timeout)
		single.DisableKeepAlives = true
		return single.RoundTrip(r)
	}
	return p.pool(a.replica, a.timeout).RoundTrip(r)
}

// balancer sends the request of an exchange to the replicas of its route.
type balancer struct {
	*Proxy
	x *exchange
}

func (b balancer) route() Route { return b.cluster.Table().Routes[b.x.Route] }

// RoundTrip repeats a request that was sent only once, and only if that is safe.
func (b balancer) RoundTrip(r *http.Request) (res *http.Response, err error) {
	b.waiting.Add(1)
	defer b.waiting.Add(-1)
	safe := r.Body == nil && (r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions)
	var deadline time.Time
	var repeated bool
	var try func(Replica) error
	try = func(replica Replica) error {
		if replica.Rules != b.x.route.Guard.Rules {
			res, err = nil, errRulesChanged
			return nil
		}
		a := &attempt{replica: replica, deadline: deadline, timeout: b.route().ResponseTimeout, repeated: repeated}
		a.webSocket = strings.EqualFold(r.Header.Get("Upgrade"), "websocket")
		b.x.Replica = replica.Name
		if res, err = b.send(r, a); err == nil {
			b.x.cookie.update(res, replica)
			b.follow(res, a)
			return nil
		}
		if unconnected, ok := errors.AsType[dialError](err); ok {
			return unconnected.error
		}
		switch {
		case a.timeout > 0 && errors.Is(err, context.DeadlineExceeded):
			err = errTimeout
			return nil
		case r.Context().Err() != nil || time.Now().After(deadline) || a.answered.Load():
			return nil
		case !a.sent.Load() && errors.Is(err, errClosed):
		case safe:
			safe = false
		default:
			return nil
		}
		repeated = true
		if a.reused && b.x.cookie.names(replica) { // a stale connection is no reason to move a visitor
			return try(replica) // on a new connection, so only once
		}
		return errClosed
	}
	for {
		// The successor of a draining replica starts only after it, so the wait continues until then.
		draining := b.route().Draining
		deadline = time.Now().Add(replicaWait)
		failure := b.cluster.Try(r.Context(), deadline, b.x.Route, b.x.cookie.received, try)
		if failure == nil {
			return res, err
		}
		if r.Context().Err() != nil || !draining && !b.route().Draining || time.Since(b.x.began) > mux.RequestDrain+replicaWait {
			return nil, fmt.Errorf("%w: %w", errUnavailable, failure)
		}
	}
}
