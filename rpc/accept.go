package rpc

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/supnode/supnode/internal/poll"
)

// accept accepts connections until Close.
func (p *Port) accept() {
	const firstDelay, maxDelay = 5 * time.Millisecond, time.Second
	delay := firstDelay
	for {
		raw, err := p.listener.Accept()
		if err != nil {
			if p.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			p.log.Error("cannot accept connections on the node port; retrying", "error", err, "retry_in", delay)
			if !poll.Sleep(p.ctx, delay) {
				return
			}
			delay = min(2*delay, maxDelay)
			continue
		}
		delay = firstDelay
		if t, ok := raw.(*net.TCPConn); ok && p.cfg.Listener != nil {
			_ = t.SetKeepAliveConfig(keepAlive) // best effort, as in a listener that Open creates
		}
		c := &conn{Conn: raw, raw: raw, port: p, accepted: true}
		if why := p.admit(c); why != "" {
			raw.Close()
			p.warn("rejected a connection before its handshake", "from", raw.RemoteAddr().String(), "reason", why)
			continue
		}
		if !p.start(func() { p.serve(c) }) {
			c.Close()
			return
		}
	}
}

// admit registers an accepted connection, or returns the reason for rejecting it. When too many
// handshakes are pending it evicts the oldest, so that idle connections cannot lock out nodes.
func (p *Port) admit(c *conn) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.closed:
		return "the port is closed"
	case p.accepted >= p.maxAccepted:
		return fmt.Sprintf("%d connections are open", p.accepted)
	case len(p.greeting) >= p.maxGreeting:
		first := p.greeting[0]
		p.greeting = p.greeting[1:]
		first.raw.Close() // its handshake then fails and cleans up
	}
	p.accepted++
	p.greeting = append(p.greeting, c)
	p.conns[c] = struct{}{}
	return ""
}

// greeted records the end of a handshake. It returns a reason if the connection must be closed.
func (p *Port) greeted(c *conn, ok bool) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.greeting, c); i >= 0 {
		p.greeting = slices.Delete(p.greeting, i, i+1)
	}
	if !ok {
		return ""
	}
	if why := p.distrust(c); why != "" { // since the handshake began
		return why
	}
	most := maxPeerConnections
	if c.tunnel {
		most = maxPeerTunnels
	}
	if p.peers[c.quotaKey()] >= most {
		return fmt.Sprintf("node %s has reached the limit of %d connections", c.peer, most)
	}
	p.peers[c.quotaKey()]++
	c.counted, c.trusted = true, true
	return ""
}

// serve performs the handshake and dispatches the connection by its traffic class.
func (p *Port) serve(c *conn) {
	g, ok := p.acceptHandshake(c)
	c.tunnel = g.Class == classTunnel || g.Class == classRelay
	if why := p.greeted(c, ok); why != "" {
		p.warn("closed a connection", "from", c.raw.RemoteAddr().String(), "reason", why)
		ok = false
	}
	if !ok || c.held && !p.hold(c, g) {
		c.Close()
		return
	}
	switch g.Class {
	case classRaft:
		p.mu.Lock()
		sink := p.raft
		p.mu.Unlock()
		if sink == nil || !sink.deliver(c) {
			c.Close()
		}
	case classSync:
		p.mu.Lock()
		f := p.onSync
		p.mu.Unlock()
		s := newSyncConn(p, c, g.From)
		f(s)
		s.finish()
	case classRelay:
		p.serveRelay(c, g.Target)
	case classCall:
		p.serveCalls(c, g.From)
	case classMessage:
		p.mu.Lock()
		f := p.onMessages
		p.mu.Unlock()
		m := newMessageConn(c, g.From)
		f(m)
		m.Close()
	case classTunnel:
		p.mu.Lock()
		f := p.onTunnel
		p.mu.Unlock()
		clearUserTimeout(c.raw)
		f(g.From, g.Ticket, c)
		c.Close()
	}
}
