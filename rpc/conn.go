package rpc

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"sync/atomic"

	sup "github.com/supnode/supnode/supervisor"
)

// conn is a connection of this port: TLS or plain, with the socket beneath and the name of the other end.
type conn struct {
	net.Conn              // what is read and written: TLS, or the socket itself
	raw      net.Conn     // the socket, or the connection to the relay
	via      sup.NodeName // the relay; empty for a direct connection
	redials  bool         // an outbound RPC or Raft connection
	port     *Port
	peer     sup.NodeName
	reads    int  // the format.Version of the other end's program; known once the handshake is over
	parcels  int  // the newest form of messages that it reads; 0 = CBOR
	guarded  bool // the dialed peer requires client tokens
	accepted bool
	tunnel   bool        // accepted, for a tunnel or as a relay
	counted  bool        // among its peer's; guarded by port.mu
	routed   atomic.Bool // a sync stream that may be in port.routes
	once     sync.Once
}

// quotaKey identifies the connections that count against one limit.
type quotaKey struct {
	node   sup.NodeName
	tunnel bool
}

func (c *conn) quotaKey() quotaKey { return quotaKey{c.peer, c.tunnel} }

// Close breaks the connection at once; data that the kernel has is still sent. It never waits for the peer, as TLS would for its
// closing alert: frames carry their own length.
func (c *conn) Close() error {
	err := net.ErrClosed
	c.once.Do(func() {
		c.port.forget(c)
		err = c.raw.Close()
		if c.routed.Load() {
			c.port.setRoute(c, false)
		}
	})
	return err
}

// socketOf returns the socket beneath TLS and any relay.
func socketOf(c net.Conn) net.Conn {
	if wrapped, ok := c.(*conn); ok {
		return socketOf(wrapped.raw)
	}
	return c
}

// tlsServer and tlsClient put TLS on the socket.
func (c *conn) tlsServer(ctx context.Context, cfg *tls.Config) error {
	t := tls.Server(c.raw, cfg)
	c.Conn = t
	return t.HandshakeContext(ctx)
}

func (c *conn) tlsClient(ctx context.Context, cfg *tls.Config) error {
	t := tls.Client(c.raw, cfg)
	c.Conn = t
	return t.HandshakeContext(ctx)
}
