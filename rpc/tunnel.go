package rpc

import (
	"context"
	"crypto/tls"
	"net"
	"syscall"

	sup "github.com/supnode/supnode/supervisor"
)

// A tunnel is an opaque byte stream between two nodes. It is opened with a ticket obtained from an
// earlier call.

// OnTunnel sets the tunnel handler, which runs in its own goroutine and must validate the ticket.
// The connection is closed when f returns. f must return promptly once the connection is closed,
// because Close waits for it.
func (p *Port) OnTunnel(f func(from sup.NodeName, ticket string, c net.Conn)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.onTunnel = f
}

// DialTunnel opens a tunnel to node to, at addr. ctx and the handshake timeout bound only the dial.
func (p *Port) DialTunnel(ctx context.Context, addr string, to sup.NodeName, ticket string) (net.Conn, error) {
	g := greeting{Class: classTunnel, Ticket: ticket, Via: p.tunnelRoute(ctx, addr, to), forTunnel: true}
	c, err := p.connect(ctx, addr, to, g)
	if err != nil {
		return nil, err
	}
	clearUserTimeout(c.raw)
	return c, nil
}

// direct reports whether the connection has a TCP socket of its own, without a relay.
func (c *conn) direct() bool {
	_, tcp := c.raw.(*net.TCPConn)
	return tcp && c.via == ""
}

// Detach gives up the socket of an unused tunnel, so that another process can continue on it. Both
// ends must do so, and the dialer must speak first. With TLS, they get the same secret, which nobody
// else knows. The socket is nil if either end has a relay or is too old.
//
// The caller closes the socket. The tunnel counts towards the port's limits until it is closed too, by
// the caller or by the port, which calls closed.
func (c *conn) Detach(closed func()) (socket *net.TCPConn, secret []byte, err error) {
	if !c.detachable {
		return nil, nil, nil
	}
	if t, ok := c.Conn.(*tls.Conn); ok {
		state := t.ConnectionState()
		if secret, err = state.ExportKeyingMaterial("EXPERIMENTAL supnode detached tunnel", nil, 32); err != nil {
			return nil, nil, err
		}
	}
	c.port.mu.Lock()
	defer c.port.mu.Unlock()
	if _, open := c.port.conns[c]; !open {
		return nil, nil, net.ErrClosed
	}
	c.onClose = closed
	return c.raw.(*net.TCPConn), secret, nil
}

// clearUserTimeout lets the peer of a tunnel stop reading indefinitely, which the kernel would otherwise
// treat as a failure. Tunnels detect dead peers with their own heartbeats.
func clearUserTimeout(c net.Conn) {
	if s, ok := socketOf(c).(syscall.Conn); ok {
		if rc, err := s.SyscallConn(); err == nil {
			_ = rc.Control(func(fd uintptr) { _ = setUserTimeout(int(fd), 0) })
		}
	}
}
