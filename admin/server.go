package admin

import (
	"net"
	"net/http"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/supnode/supnode/internal/api/httpserver"
	"github.com/supnode/supnode/internal/host/inplace"
)

// Server serves a handler on an address, and limits the number and the duration of connections.
type Server httpserver.Server

// inner returns nil for a nil server.
func (s *Server) inner() *httpserver.Server { return (*httpserver.Server)(s) }

// Listen opens a TCP address. If cert and key are set, the server uses TLS. Call Handle and Serve to
// start serving. logger may be nil.
func Listen(addr, cert, key string, logger hclog.Logger) (*Server, error) {
	s, err := httpserver.Listen(new(inplace.Gate), nil, addr, cert, key, logger)
	return (*Server)(s), err
}

// Addr returns the TCP listen address.
func (s *Server) Addr() net.Addr { return s.inner().Addr() }

// Handle sets the handler. It must be called before Serve, and may be called again at any time.
func (s *Server) Handle(h http.Handler) { s.inner().Handle(h) }

// Serve serves requests until Close is called, then returns nil.
func (s *Server) Serve() error { return s.inner().Serve() }

// Close stops listening, waits up to grace for active requests and then cancels them. It waits for
// Serve to return, so Serve must have been called.
func (s *Server) Close(grace time.Duration) error { return s.inner().Close(grace) }

// Abandon releases a server on which Serve was never called.
func (s *Server) Abandon() error { return s.inner().Abandon() }
