package rpc

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	sup "github.com/supnode/supnode/supervisor"
)

// A relay forwards a connection between two nodes that cannot reach each other (A8). The two nodes
// perform their usual handshake, including TLS, inside the forwarded connection, so the relay can
// neither read it nor impersonate either of them. Probes never use a relay.

// directCheckTimeout bounds the check of tunnelRoute, besides the three round trips of a handshake.
const directCheckTimeout = 250 * time.Millisecond

// Relaying configures a port's part in relayed connections. The functions must not block.
type Relaying struct {
	// Addr returns the address of a cluster member, or "". A relay connects to no other address.
	Addr func(sup.NodeName) string
	// Allows reports whether this node forwards connections from one node to another.
	Allows func(from, to sup.NodeName) bool
}

// SetRelaying enables relayed connections. While a relayed sync stream is in use, both of its ends
// open all other connections to each other through the same relay. Tunnels do so only if the direct
// route still fails.
func (p *Port) SetRelaying(r Relaying) { p.relaying.Store(&r) }

func (p *Port) relays(from, to sup.NodeName) bool {
	r := p.relaying.Load()
	return r != nil && r.Allows(from, to)
}

func (p *Port) memberAddr(name sup.NodeName) string {
	if r := p.relaying.Load(); r != nil && name != p.cfg.Node {
		return r.Addr(name)
	}
	return ""
}

// dialRelay returns a byte stream to the node port of to, for the connection that will begin with inner.
func (p *Port) dialRelay(ctx context.Context, to sup.NodeName, inner greeting) (net.Conn, error) {
	via := inner.Via
	c, err := p.connect(ctx, p.memberAddr(via), via, greeting{Class: classRelay, Target: to, forTunnel: inner.forTunnel})
	if err != nil {
		// Not wrapped: a refusal by the relay says nothing about the target.
		return nil, fmt.Errorf("relay %s: %v", via, err)
	}
	return c, nil
}

// serveRelay copies bytes between c and the target until either side closes.
func (p *Port) serveRelay(c *conn, to sup.NodeName) {
	defer c.Close()
	ctx, cancel := context.WithTimeout(p.ctx, p.HandshakeTimeout())
	raw, err := p.dialSocket(ctx, p.memberAddr(to), to)
	cancel()
	if err != nil {
		p.log.Debug("cannot relay connection", "from", c.peer, "to", to, "error", err)
		return
	}
	defer raw.Close()
	defer context.AfterFunc(p.ctx, func() { raw.Close() })()
	clearUserTimeout(c.raw) // the connection may be a tunnel
	clearUserTimeout(raw)
	var back sync.WaitGroup
	back.Go(func() {
		_, _ = io.Copy(c, raw)
		linger(c.raw)
	})
	_, _ = io.Copy(raw, c)
	linger(raw)
	back.Wait()
}

// route returns the relay through which a node is currently reached, or "".
func (p *Port) route(to sup.NodeName) sup.NodeName {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.routeLocked(to)
}

// tunnelRoute is like route, but returns "" if the node answers directly. One slow handshake can send a sync
// stream through a relay for a moment. A tunnel would stay there for good, and break when the relay restarts.
// The check has its own connection, because an abandoned tunnel could use up the ticket.
func (p *Port) tunnelRoute(ctx context.Context, addr string, to sup.NodeName) sup.NodeName {
	if p.route(to) == "" {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, directCheckTimeout+3*p.RoundTrip())
	defer cancel()
	c, err := p.connect(ctx, addr, to, greeting{Class: classCall, forTunnel: true})
	if err != nil {
		return p.route(to)
	}
	c.Close()
	return ""
}

func (p *Port) routeLocked(to sup.NodeName) sup.NodeName {
	if stream := p.routes[to]; stream != nil {
		return stream.via
	}
	return ""
}

// setRoute makes new connections to the peer of a sync stream follow that stream, or ends that.
// It closes RPC and Raft connections on the previous route, whose users redial. Actor streams and
// tunnels cannot be resumed, so they are left to fail by themselves.
func (p *Port) setRoute(stream *conn, active bool) {
	stream.routed.Store(true)
	p.mu.Lock()
	before := p.routeLocked(stream.peer)
	if _, open := p.conns[stream]; active && open {
		p.routes[stream.peer] = stream
	} else if p.routes[stream.peer] == stream {
		delete(p.routes, stream.peer)
	}
	var stale []*conn
	if now := p.routeLocked(stream.peer); now != before {
		for c := range p.conns {
			if c.redials && c.peer == stream.peer && c.via != now {
				stale = append(stale, c)
			}
		}
		for t := range p.callers { // including those that are still dialing
			if t.to == stream.peer {
				delete(p.callers, t)
			}
		}
	}
	p.mu.Unlock()
	for _, c := range stale {
		c.Close()
	}
}
