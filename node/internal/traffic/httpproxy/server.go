package httpproxy

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/internal/mux"
	"github.com/supnode/supnode/internal/poll"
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
	// Admit counts a client until release is called. While it returns nil, clients wait.
	Admit  func() (release func())
	Volume *mux.Volume
	// Settled is called once the socket is closed and its clients need no more connections to replicas.
	Settled func()
}

// Serve accepts clients until stop is done, and returns when the last has gone. When ctx is done, it
// disconnects them.
func (p *Proxy) Serve(ctx, stop context.Context, l Listener) {
	clients := &acceptor{Listener: l.Socket, config: l, ctx: ctx, stop: stop}
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			x := &exchange{ResponseWriter: w, stop: stop}
			// The server then reads the rest of the body and flushes the response, and resets the deadlines.
			defer func() { x.end(time.Now().Add(stallTimeout)) }()
			if r.ContentLength != 0 {
				r = r.WithContext(r.Context())
				r.Body = watchedBody{r.Body, x}
			}
			p.serveHTTP(x, r)
		}),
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
		if !poll.Sleep(a.stop, pollInterval) {
			conn.Close()
			return nil, net.ErrClosed
		}
	}
	a.open.Add(1)
	unwatch := context.AfterFunc(a.ctx, func() { conn.Close() })
	return &client{conn, a.config.Volume, sync.OnceFunc(func() {
		unwatch()
		release()
		a.open.Add(-1)
	})}, nil
}

type client struct {
	net.Conn
	volume  *mux.Volume
	release func()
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
func (c *client) CloseWrite() error { return c.Conn.(*net.TCPConn).CloseWrite() }

func (c *client) Close() error {
	defer c.release()
	return c.Conn.Close()
}

// exchange is the response to one request. It disconnects a client that stalls, which would otherwise
// occupy a worker of the replica.
type exchange struct {
	http.ResponseWriter
	stop  context.Context
	ended sync.Once
}

// end sets the deadline for all further I/O of the request. Only its first call counts.
func (x *exchange) end(deadline time.Time) {
	x.ended.Do(func() {
		c := http.NewResponseController(x.ResponseWriter)
		_, _ = c.SetReadDeadline(deadline), c.SetWriteDeadline(deadline) // they fail if the connection is closed
	})
}

func (x *exchange) watch() *time.Timer {
	return time.AfterFunc(stallTimeout, func() { x.end(time.Unix(1, 0)) })
}

func (x *exchange) Unwrap() http.ResponseWriter { return x.ResponseWriter }

func (x *exchange) WriteHeader(status int) {
	if status == http.StatusContinue {
		return // the server sends its own when the body is first read
	}
	if status >= http.StatusOK {
		if x.stop.Err() != nil {
			x.Header().Set("Connection", "close") // HTTP/2 sends GOAWAY instead
		}
		if x.Header()["Content-Type"] == nil {
			x.Header()["Content-Type"] = nil // or the server would guess one
		}
	}
	x.ResponseWriter.WriteHeader(status)
}

func (x *exchange) Write(b []byte) (int, error) {
	defer x.watch().Stop()
	return x.ResponseWriter.Write(b)
}

func (x *exchange) FlushError() error {
	defer x.watch().Stop()
	return http.NewResponseController(x.ResponseWriter).Flush()
}

type watchedBody struct {
	io.ReadCloser
	x *exchange
}

func (b watchedBody) Read(p []byte) (int, error) {
	defer b.x.watch().Stop()
	return b.ReadCloser.Read(p)
}

// Close leaves the body to the server, because closing it waits for the client to send the rest.
func (watchedBody) Close() error { return nil }
