// Package httpserver serves a handler on the admin address and socket, with TLS and limits on connections.
package httpserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/host/inplace"
	"github.com/supnode/supnode/rpc"
)

// Connection limits.
const (
	headerTimeout = 5 * time.Second // for a client to send a request's header
	idleTimeout   = 2 * time.Minute // between two requests
	maxHeader     = 64 << 10        // bytes
)

// maxConnections returns the connection limit: a quarter of the process's open file limit.
func maxConnections() int { return min(4096, rpc.MaxFiles()/4) }

// MaxInFlight returns the limit of concurrent requests, leaving spare connections for health
// checks.
func MaxInFlight() int { return min(1024, maxConnections()*3/4) }

// Server serves a handler on an address.
type Server struct {
	listener net.Listener // nil = none
	socket   net.Listener // likewise
	http     *http.Server
	handler  atomic.Pointer[http.Handler]
	pair     *keyPair
	cancel   context.CancelFunc
	done     chan struct{} // closed when Serve has returned

	gate      *inplace.Gate
	inherited *inplace.Handover // may be nil
}

// Listen opens a TCP address, or none if addr is empty. For a restart in place, the server takes its
// listeners from h if that has them, and pauses with gate.
func Listen(gate *inplace.Gate, h *inplace.Handover, addr, cert, key string, logger hclog.Logger) (*Server, error) {
	logger = cmp.Or(logger, hclog.NewNullLogger())
	var l net.Listener
	var err error
	s := &Server{done: make(chan struct{}), gate: gate, inherited: h}
	if addr != "" {
		if l, err = s.open(inplace.AdminListener, func() (net.Listener, error) { return net.Listen("tcp", addr) }); err != nil {
			return nil, listenError(addr, err)
		}
	}
	if l != nil && cert != "" {
		if s.pair, err = openKeyPair(cert, key, logger); err != nil {
			l.Close()
			return nil, err
		}
		l = s.pair.listener(l)
	}
	closing := make(chan struct{})
	base, cancel := context.WithCancel(context.WithValue(context.Background(), closingKey{}, (<-chan struct{})(closing)))
	base = context.WithValue(base, gateKey{}, gate)
	s.listener, s.cancel = l, cancel
	conns := newConnLimiter(maxConnections())
	s.http = &http.Server{
		ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			defer conns.serve(r)()
			boundBody(w, r)
			(*s.handler.Load()).ServeHTTP(w, r)
		}),
		ConnState: conns.changed, ConnContext: conns.with,
		BaseContext: func(net.Listener) context.Context { return base },
		ErrorLog:    log.New(logger.StandardWriter(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}), "", 0),
	}
	gate.Watch(s.http)
	s.http.RegisterOnShutdown(sync.OnceFunc(func() {
		close(closing)
		conns.closeIdle()
	}))
	return s, nil
}

// open returns an inherited listener, or else a new one.
func (s *Server) open(name string, listen func() (net.Listener, error)) (net.Listener, error) {
	socket, err := s.inherited.TakeListener(name)
	if err != nil {
		return nil, err
	}
	if socket == nil {
		l, err := listen()
		if err != nil {
			return nil, err
		}
		socket = l.(inplace.Socket)
	}
	return s.gate.Add(name, socket), nil
}

// listenError adds the cause and a remedy to a listen failure.
func listenError(addr string, err error) error {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("admin.listen %s is in use by another process: stop it, or choose another port", addr)
	case errors.Is(err, syscall.EACCES):
		return fmt.Errorf("admin.listen %s: permission denied; choose a port of 1024 or above", addr)
	}
	return fmt.Errorf("admin.listen %s: %w; expected host:port with an address of this host", addr, err)
}

// closingKey is the context key of a channel that is closed at shutdown, to end streams.
type closingKey struct{}

// gateKey is the context key of the server's *inplace.Gate. Streams also end when it pauses.
type gateKey struct{}

// Interruptions returns the channels that tell a stream to end: when the server of its request closes, and when
// it pauses for a restart in place. Both are nil under another server.
func Interruptions(ctx context.Context) (closing, pausing <-chan struct{}) {
	closing, _ = ctx.Value(closingKey{}).(<-chan struct{})
	if gate, ok := ctx.Value(gateKey{}).(*inplace.Gate); ok {
		pausing = gate.Pausing()
	}
	return closing, pausing
}

// Addr returns the TCP listen address.
func (s *Server) Addr() net.Addr { return s.listener.Addr() }

// Handle sets the handler. It must be called before Serve, and may be called again at any time.
func (s *Server) Handle(h http.Handler) { s.handler.Store(&h) }

// Serve serves requests until Close is called, then returns nil.
func (s *Server) Serve() error {
	defer close(s.done)
	defer s.pair.watch()()
	served := make(chan error, 2)
	open := 0
	for _, l := range []net.Listener{s.listener, s.socket} {
		if l != nil {
			open++
			go func() { served <- s.http.Serve(&yieldingListener{Listener: l}) }()
		}
	}
	var failed error
	for range open {
		if err := <-served; !errors.Is(err, http.ErrServerClosed) && failed == nil {
			failed = fmt.Errorf("serve the admin address: %w", err)
			s.http.Close() // stop the other listener too
		}
	}
	return failed
}

// Close stops listening, waits up to grace for active requests and then cancels them. It waits for
// Serve to return, so Serve must have been called.
func (s *Server) Close(grace time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), grace)
	defer cancel()
	err := s.http.Shutdown(ctx)
	s.cancel()
	if errors.Is(err, context.DeadlineExceeded) {
		last, stop := context.WithTimeout(context.Background(), closeTimeout)
		defer stop()
		err = s.http.Shutdown(last) // cancelled requests answer at once
		if errors.Is(err, context.DeadlineExceeded) {
			err = nil // or, on a busy machine, are cut off
		}
	}
	err = errors.Join(err, s.http.Close())
	<-s.done
	return err
}

// closeTimeout bounds how long cancelled requests have to answer.
const closeTimeout = time.Second

// BodyTimeout bounds how long a client may take to send a body.
const BodyTimeout = 10 * time.Second

// boundBody sets the deadline for reading the body. It also covers net/http, which drains an
// unread body before it responds.
func boundBody(w http.ResponseWriter, r *http.Request) {
	if r.Body != nil && r.Body != http.NoBody {
		// Test writers do not support deadlines, so the error is ignored.
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(BodyTimeout))
	}
}
