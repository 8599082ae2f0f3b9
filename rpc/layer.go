package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// maxWaitingStreams bounds the Raft connections that wait to be accepted.
const maxWaitingStreams = 64

// Layer carries the port's Raft traffic; Layer[raft.ServerAddress] is a raft.StreamLayer.
//
// Its addresses identify servers instead of network locations, so use the same value for
// raft.Server's ID and Address. An address is a node name, optionally followed by a slash and a
// data directory ID. A server whose disk was wiped has forgotten its votes, and the ID keeps it
// from being mistaken for its predecessor.
type Layer[A ~string] struct {
	port  *Port
	peers Peers[A]
	in    chan *conn
	done  chan struct{}
	once  sync.Once

	mu       sync.Mutex // guards conns
	conns    map[*raftConn]struct{}
	handlers sync.WaitGroup // one per accepted connection, until it is closed
}

// Peers describes a server's Raft peers.
type Peers[A ~string] struct {
	// Own is this server's Raft address. Connections addressed to another are rejected.
	Own A
	// Where returns the known network addresses of a server.
	Where func(A) []string
	// Known reports whether a server may open Raft connections. It must not block.
	Known func(A) bool
}

// NodeOf returns the node name in a server's Raft address.
func NodeOf[A ~string](server A) sup.NodeName {
	name, _, _ := strings.Cut(string(server), "/")
	return sup.NodeName(name)
}

// ServeRaft opens the port for Raft. A port has one layer at a time.
func ServeRaft[A ~string](p *Port, peers Peers[A]) (*Layer[A], error) {
	l := &Layer[A]{
		port: p, peers: peers, in: make(chan *conn, maxWaitingStreams),
		done: make(chan struct{}), conns: map[*raftConn]struct{}{},
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, ErrClosed
	}
	if p.raft != nil {
		return nil, errors.New("the node port already serves Raft")
	}
	p.raft = l
	return l, nil
}

// Accept waits for the next connection of a peer.
func (l *Layer[A]) Accept() (net.Conn, error) {
	for {
		select {
		case <-l.done:
			return nil, net.ErrClosed
		case <-l.port.ctx.Done():
			return nil, net.ErrClosed
		case c := <-l.in:
			if rc := l.keep(c, true); rc != nil {
				return rc, nil
			}
		}
	}
}

// Dial connects to a server at any of its known addresses.
func (l *Layer[A]) Dial(server A, timeout time.Duration) (net.Conn, error) {
	if c := l.takeStandby(server); c != nil {
		return c, nil
	}
	ctx, stop := context.WithTimeout(l.port.ctx, timeout)
	defer stop()
	c, err := l.dial(ctx, server)
	if err != nil {
		return nil, err
	}
	return c, nil
}

func (l *Layer[A]) dial(ctx context.Context, server A) (*raftConn, error) {
	addrs := l.peers.Where(server)
	if len(addrs) == 0 {
		return nil, fmt.Errorf("no address is known for node %s: is it in cluster.servers?", NodeOf(server))
	}
	c, err := l.dialAny(ctx, server, addrs)
	if err != nil {
		return nil, err
	}
	rc := l.keep(c, false)
	if rc == nil {
		return nil, ErrClosed
	}
	return rc, nil
}

// dialAny tries all addresses concurrently, because a stale one may never respond.
func (l *Layer[A]) dialAny(ctx context.Context, server A, addrs []string) (*conn, error) {
	greet := greeting{Class: classRaft, Server: string(server), As: string(l.peers.Own)}
	if len(addrs) == 1 {
		return l.port.dialWith(ctx, addrs[0], NodeOf(server), greet)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		conn *conn
		err  error
	}
	results := make(chan result, len(addrs))
	for _, addr := range addrs {
		go func() { // ends with ctx
			c, err := l.port.dialWith(ctx, addr, NodeOf(server), greet)
			results <- result{c, err}
		}()
	}
	var first *conn
	var errs []error
	for range addrs {
		switch r := <-results; {
		case r.err != nil:
			errs = append(errs, r.err)
		case first != nil:
			r.conn.Close()
		default:
			first = r.conn
			cancel()
		}
	}
	if first != nil {
		return first, nil
	}
	return nil, errors.Join(errs...)
}

// Addr is this server's Raft address.
func (l *Layer[A]) Addr() net.Addr { return serverAddr(l.peers.Own) }

// Close closes all Raft connections. The port's other traffic is unaffected.
func (l *Layer[A]) Close() error {
	l.once.Do(func() {
		l.port.mu.Lock()
		if l.port.raft == raftSink(l) {
			l.port.raft = nil
		}
		l.port.mu.Unlock()
		l.mu.Lock()
		close(l.done)
		open := slices.Collect(maps.Keys(l.conns))
		l.mu.Unlock()
		for _, c := range open {
			c.conn.Close()
		}
		for {
			select {
			case c := <-l.in:
				c.Close()
			default:
				return
			}
		}
	})
	return nil
}

// Wait blocks after Close until all handlers of accepted connections have returned, or ctx is done.
// Raft's transport does not wait for its handlers.
func (l *Layer[A]) Wait(ctx context.Context) error {
	done := make(chan struct{})
	go func() { // ends with the last handler
		l.handlers.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// refuses returns the reason to reject a Raft connection, if any.
func (l *Layer[A]) refuses(g greeting) string {
	as := cmp.Or(g.As, string(g.From))
	meant := cmp.Or(g.Server, string(g.To))
	switch {
	case A(meant) != l.peers.Own:
		return fmt.Sprintf("this is server %s, not %s: a different data_dir makes it another server", l.peers.Own, meant)
	case NodeOf(as) != g.From || !l.peers.Known(A(as)):
		return fmt.Sprintf("%s is not among the servers known to node %s, or that node is still loading its data", as, g.To)
	}
	return ""
}

// deliver queues an inbound connection for Accept. It returns false if the queue is full or the layer
// is closed.
func (l *Layer[A]) deliver(c *conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if poll.IsClosed(l.done) {
		return false
	}
	select {
	case l.in <- c:
		return true
	default:
		return false
	}
}

// keep registers a connection for Close. It returns nil if the layer is closed.
func (l *Layer[A]) keep(c *conn, accepted bool) *raftConn {
	rc := &raftConn{conn: c, accepted: accepted}
	rc.forget = sync.OnceFunc(func() {
		l.mu.Lock()
		delete(l.conns, rc)
		l.mu.Unlock()
		if accepted {
			l.handlers.Done()
		}
	})
	l.mu.Lock()
	select {
	case <-l.done:
		l.mu.Unlock()
		c.Close()
		return nil
	default:
	}
	l.conns[rc] = struct{}{}
	if accepted {
		l.handlers.Add(1)
	}
	l.mu.Unlock()
	return rc
}

// raftConn is a connection that Raft uses.
type raftConn struct {
	*conn
	standbyFor string // the server, while the connection is idle; guarded by Layer.mu
	forget     func()
	accepted   bool
}

func (c *raftConn) Close() error {
	c.forget()
	return c.conn.Close()
}

// Read reports any end of an accepted connection as io.EOF, so that Raft does not log a killed peer
// as an error.
func (c *raftConn) Read(b []byte) (int, error) {
	n, err := c.conn.Read(b)
	if err != nil && c.accepted && (errors.Is(err, net.ErrClosed) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, syscall.ETIMEDOUT)) {
		err = io.EOF
	}
	return n, err
}

// serverAddr is a Raft address as a net.Addr.
type serverAddr string

func (serverAddr) Network() string  { return "supnode" }
func (a serverAddr) String() string { return string(a) }
