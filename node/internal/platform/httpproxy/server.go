package httpproxy

import (
	"container/list"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	proxyproto "github.com/pires/go-proxyproto"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/internal/stream/mux"
)

const (
	maxHeaderBytes = 64 << 10
	// headerTimeout bounds a TLS handshake, and the headers of a request.
	headerTimeout = 10 * time.Second
	idleTimeout   = 2 * time.Minute
	// stallTimeout bounds one read of a request's body, and one write of a response.
	stallTimeout = time.Minute
	// closeGrace is how long an idle client of a stopping listener may still send a request, whose
	// response tells it to reconnect. Closing the connection at once could cross a request.
	closeGrace = time.Second
	// backlogTimeout is how long a stopping listener still accepts, because closing it resets its queue.
	backlogTimeout = 20 * time.Millisecond
	pollInterval   = 10 * time.Millisecond
)

// Listener is a socket for HTTP or HTTPS.
type Listener struct {
	Socket mux.Socket
	TLS    bool
	// Admit counts a client until release is called. While it returns nil, idle clients are
	// disconnected, and new ones wait.
	Admit  func() (release func())
	Volume *mux.Volume
	// Settled is called once the socket is closed and its clients need no more connections to replicas.
	Settled func()
}

// Serve accepts clients until stop is done, and returns when the last has gone. When ctx is done, it
// disconnects them.
func (p *Proxy) Serve(ctx, stop context.Context, l Listener) {
	clients := &acceptor{Listener: l.Socket, proxy: p, config: l, ctx: ctx, stop: stop}
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			x, r := p.newExchange(stop, w, r)
			defer p.finish(x) // also after the panic that aborts a response
			for p.serveHTTP(x, r); x.again; p.serveHTTP(x, r) {
				x.again = false
			}
		}),
		ConnState:      p.idle.track,
		BaseContext:    func(net.Listener) context.Context { return ctx },
		MaxHeaderBytes: maxHeaderBytes, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, ErrorLog: quiet,
	}
	defer context.AfterFunc(stop, func() { _ = l.Socket.SetDeadline(time.Now().Add(backlogTimeout)) })()
	if l.TLS {
		server.TLSConfig = &tls.Config{GetCertificate: p.certificate}
		_ = server.ServeTLS(clients, "", "") // Accept fails only when the listener stops
	} else {
		_ = server.Serve(clients)
	}
	await := func(ctx context.Context, done func() bool) {
		for !done() && poll.Sleep(ctx, pollInterval) {
		}
	}
	gone := func() bool { return clients.open.Load() == 0 }
	grace, cancel := context.WithTimeout(ctx, closeGrace)
	defer cancel()
	await(grace, gone)
	var shutdown sync.WaitGroup
	shutdown.Go(func() { _ = server.Shutdown(ctx) })
	await(ctx, func() bool { return gone() || p.waiting.Load() == 0 })
	l.Settled()
	shutdown.Wait()
	await(ctx, gone) // Shutdown ignores WebSockets
}

// acceptor limits and counts the clients of a Listener.
type acceptor struct {
	net.Listener
	proxy     *Proxy
	config    Listener
	ctx, stop context.Context
	open      atomic.Int64
}

func (a *acceptor) Accept() (net.Conn, error) {
	conn, err := a.Listener.Accept()
	for err != nil {
		if a.stop.Err() != nil || errors.Is(err, net.ErrClosed) {
			return nil, net.ErrClosed
		}
		poll.Sleep(a.stop, 10*pollInterval) // for a descriptor
		conn, err = a.Listener.Accept()
	}
	release := a.config.Admit()
	for ; release == nil; release = a.config.Admit() {
		if !a.proxy.idle.closeOldest() && !poll.Sleep(a.stop, pollInterval) {
			conn.Close()
			return nil, net.ErrClosed
		}
	}
	a.open.Add(1)
	unwatch := context.AfterFunc(a.ctx, func() { conn.Close() })
	c := &client{Conn: conn, socket: conn.(*net.TCPConn), volume: a.config.Volume, release: sync.OnceFunc(func() {
		unwatch()
		release()
		a.open.Add(-1)
	})}
	if peer, ok := conn.RemoteAddr().(*net.TCPAddr); ok && contains(a.proxy.cluster.Table().Balancers, peer.AddrPort().Addr()) {
		// The connection's own goroutine reads the header. If that were optional, a client could forge
		// it through a balancer that sends none.
		c.Conn = proxyproto.NewConn(conn, proxyproto.WithPolicy(proxyproto.REQUIRE), proxyproto.SetReadHeaderTimeout(headerTimeout))
	}
	return c, nil
}

type client struct {
	net.Conn
	socket  *net.TCPConn
	volume  *mux.Volume
	release func()

	// They belong to idleClients.
	place     *list.Element
	idleSince time.Time
}

func (c *client) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.volume.Received.Add(uint64(n))
	return n, err
}

func (c *client) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.volume.Sent.Add(uint64(n))
	return n, err
}

// CloseWrite lets an error response arrive although the request was not read.
func (c *client) CloseWrite() error { return c.socket.CloseWrite() }

func (c *client) Close() error {
	defer c.release()
	return c.Conn.Close()
}
