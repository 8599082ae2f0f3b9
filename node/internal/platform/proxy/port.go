package proxy

import (
	"context"
	"net"

	proxyproto "github.com/pires/go-proxyproto"

	"github.com/supnode/supnode/internal/container/privatenet"
	"github.com/supnode/supnode/internal/stream/mux"
	sup "github.com/supnode/supnode/supervisor"
)

// servePort serves a published port.
func (s *server) servePort(l *listener) {
	s.forward(l, func(ctx context.Context, client net.Conn) (net.Conn, error) {
		ctx = privatenet.WithClient(ctx, client.RemoteAddr().(*net.TCPAddr).AddrPort().Addr())
		conn, b, err := s.connect(ctx, func(t *table) *pool { return t.ports[sup.ListenAddr(l.Name)] })
		if err == nil && b.Proxy {
			if _, err = proxyproto.HeaderProxyFromAddrs(1, client.RemoteAddr(), client.LocalAddr()).WriteTo(conn); err != nil {
				mux.Reset(conn)
			}
		}
		return conn, err
	})
}

// serveMapped serves the host's port of a container.
func (s *server) serveMapped(l *listener) {
	s.forward(l, func(ctx context.Context, client net.Conn) (net.Conn, error) {
		if err := acquire(ctx, l.account.localDials); err != nil {
			return nil, err
		}
		defer func() { <-l.account.localDials }()
		ctx = privatenet.WithClient(ctx, client.RemoteAddr().(*net.TCPAddr).AddrPort().Addr())
		conn, _, err := s.node.dial(ctx, message{Target: &l.Target})
		return conn, err
	})
}

// forward joins each client of a listener to the connection that connect returns.
func (s *server) forward(l *listener, connect func(ctx context.Context, client net.Conn) (net.Conn, error)) {
	a := l.account
	count := func(n int64) {
		s.open.Add(n)
		a.open.Add(n)
	}
	mux.Listener{
		Slots: a.slots, Timeout: connectTimeout, Report: a.fail, Settled: l.settled,
		Connect: func(ctx context.Context, client net.Conn) (mux.Upstream, error) {
			a.connections.Add(1)
			count(1)
			conn, err := connect(ctx, client)
			if err != nil {
				count(-1)
				return nil, err
			}
			return func(ctx context.Context, client net.Conn) {
				defer count(-1)
				s.traffic.Pipe(ctx, client, conn, &a.volume)
			}, nil
		},
	}.Serve(s.ctx, l.stop, l.socket)
}
