package rpc

import (
	"context"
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
	c, err := p.dialWith(ctx, addr, to, greeting{Class: classTunnel, Ticket: ticket})
	if err != nil {
		return nil, err
	}
	clearUserTimeout(c.raw)
	return c, nil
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
