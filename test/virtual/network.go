// Package virtual is an implementation detail that provides a network and disks for tests that run in
// a synctest bubble, where sockets and real delays would stop the clock. Create everything inside the
// bubble.
package virtual

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// Network connects processes by address. Like TCP, it delivers the data of a connection in order, and
// holds the data while the link is cut.
type Network struct {
	// Latency returns the delay of one write. Without a positive delay, two processes that keep
	// answering each other would stop the clock. Set it before the first Start.
	Latency func(from, to string) time.Duration

	mu        sync.Mutex // guards the fields below and those of all processes and streams
	processes map[string]*Process
	cut       map[link]chan struct{} // closed when the link heals
	mtu       map[string]int         // by address
	faults    map[string]Fault       // by address

	dialsBroken bool // see BrokeDialsSince
	dialsHealed time.Time
}

type link struct{ from, to string }

// NewNetwork returns a network with a latency of 100 µs.
func NewNetwork() *Network {
	return &Network{
		Latency:   func(string, string) time.Duration { return 100 * time.Microsecond },
		processes: map[string]*Process{}, cut: map[link]chan struct{}{}, mtu: map[string]int{},
		faults: map[string]Fault{},
	}
}

// Cut holds all data from one address to another until Heal.
func (n *Network) Cut(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cut[link{from, to}] == nil {
		n.cut[link{from, to}] = make(chan struct{})
	}
}

// SetMTU makes larger writes from or to an address vanish. As with TCP, nothing that follows them on
// their connection arrives either.
func (n *Network) SetMTU(addr string, size int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mtu[addr] = size
}

// Silence discards everything that is written from now on to the existing connections for which
// matches returns true. Neither end learns of it.
func (n *Network) Silence(matches func(dialer, listener string) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range n.processes {
		for c := range p.conns {
			if c.dialed && matches(c.out.from, c.out.to) {
				c.in.silent, c.out.silent = true, true
			}
		}
	}
}

// Stall delays the further data of the existing connections that from has opened to an address until d has
// passed, as the retransmission of a lost packet does.
func (n *Network) Stall(from, to string, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.processes[from].conns {
		if c.dialed && c.out.to == to {
			c.out.stalledUntil = time.Now().Add(d)
		}
	}
}

// Heal ends all cuts and faults.
func (n *Network) Heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, healed := range n.cut {
		close(healed)
	}
	clear(n.cut)
	clear(n.faults)
	if n.dialsBroken {
		n.dialsBroken, n.dialsHealed = false, time.Now()
	}
}

// cross waits until a packet has crossed a link.
func (n *Network) cross(ctx context.Context, l link) error {
	time.Sleep(n.Latency(l.from, l.to))
	n.mu.Lock()
	healed := n.cut[l]
	n.mu.Unlock()
	if healed != nil {
		select {
		case <-healed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// Process is one run of a program at an address. It is a net.Listener.
type Process struct {
	net     *Network
	addr    string
	backlog chan net.Conn
	closed  chan struct{}
	killed  bool
	conns   map[*conn]struct{}
}

// Start returns a process that listens on addr in place of any earlier one.
func (n *Network) Start(addr string) *Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := &Process{net: n, addr: addr, backlog: make(chan net.Conn, 128), closed: make(chan struct{}), conns: map[*conn]struct{}{}}
	n.processes[addr] = p
	return p
}

// Kill closes the listener and all connections, and makes further dials fail. To model a power
// failure, cut the links first.
func (p *Process) Kill() {
	p.Close()
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	p.killed = true
	for c := range p.conns {
		c.close()
	}
}

// Dial has the signature of net.Dialer.DialContext.
func (p *Process) Dial(ctx context.Context, _, addr string) (net.Conn, error) {
	out, in := link{p.addr, addr}, link{addr, p.addr}
	if err := p.net.passFirewall(ctx, out); err != nil {
		return nil, err
	}
	for _, l := range []link{out, in} {
		if err := p.net.cross(ctx, l); err != nil {
			return nil, err
		}
	}
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	peer := p.net.processes[addr]
	switch {
	case p.killed:
		return nil, net.ErrClosed
	case peer == nil || len(peer.backlog) == cap(peer.backlog):
		return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	there, back := newStream(out), newStream(in)
	near, far := &conn{owner: p, in: back, out: there, dialed: true}, &conn{owner: peer, in: there, out: back}
	p.conns[near], peer.conns[far] = struct{}{}, struct{}{}
	if !p.net.breakHandshake(near) {
		peer.backlog <- far
	}
	return near, nil
}

// Accept implements net.Listener.
func (p *Process) Accept() (net.Conn, error) {
	select {
	case c := <-p.backlog:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (p *Process) Close() error {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	if p.net.processes[p.addr] == p {
		delete(p.net.processes, p.addr)
	}
	select {
	case <-p.closed:
	default:
		close(p.closed)
	}
	return nil
}

// ChecksIdleConns tells package rpc that the connections have the method IsOpen.
func (*Process) ChecksIdleConns() {}

// Addr implements net.Listener.
func (p *Process) Addr() net.Addr { return address(p.addr) }

type address string

func (address) Network() string  { return "virtual" }
func (a address) String() string { return string(a) }

// stream is one direction of a connection. It has one reader at a time, and writes never block.
type stream struct {
	link
	segments []segment
	ended    bool // by the writer
	silent   bool // see Silence
	deadline time.Time
	changed  chan struct{}

	stalledUntil time.Time // see Stall
}

type segment struct {
	data    []byte
	arrives time.Time
}

func newStream(l link) *stream { return &stream{link: l, changed: make(chan struct{}, 1)} }

func (s *stream) wake() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

type conn struct {
	owner   *Process
	in, out *stream
	dialed  bool // by its owner
}

func (c *conn) Read(b []byte) (int, error) {
	for {
		n, until, healed, err := c.tryRead(b)
		if n > 0 || err != nil || len(b) == 0 {
			return n, err
		}
		var due <-chan time.Time
		if !until.IsZero() {
			due = time.After(time.Until(until))
		}
		select {
		case <-due:
		case <-healed:
		case <-c.in.changed:
		}
	}
}

// tryRead reads without blocking, or returns what to wait for.
func (c *conn) tryRead(b []byte) (n int, until time.Time, healed <-chan struct{}, err error) {
	c.owner.net.mu.Lock()
	defer c.owner.net.mu.Unlock()
	s, now := c.in, time.Now()
	until, healed = s.deadline, c.owner.net.cut[s.link]
	switch {
	case c.out.ended:
		err = net.ErrClosed
	case !until.IsZero() && !now.Before(until):
		err = os.ErrDeadlineExceeded
	case healed != nil:
	case len(s.segments) == 0:
		if s.ended && !s.silent {
			err = io.EOF
		}
	case now.Before(s.segments[0].arrives):
		if until.IsZero() || s.segments[0].arrives.Before(until) {
			until = s.segments[0].arrives
		}
	default:
		n = copy(b, s.segments[0].data)
		if s.segments[0].data = s.segments[0].data[n:]; len(s.segments[0].data) == 0 {
			s.segments = s.segments[1:]
		}
	}
	return n, until, healed, err
}

func (c *conn) Write(b []byte) (int, error) {
	arrives := time.Now().Add(c.owner.net.Latency(c.out.from, c.out.to))
	c.owner.net.mu.Lock()
	defer c.owner.net.mu.Unlock()
	if c.out.ended {
		return 0, net.ErrClosed
	}
	if arrives.Before(c.out.stalledUntil) {
		arrives = c.out.stalledUntil
	}
	for _, addr := range []string{c.out.from, c.out.to} {
		if mtu, ok := c.owner.net.mtu[addr]; ok && len(b) > mtu {
			arrives = arrives.AddDate(1, 0, 0)
		}
	}
	if len(b) > 0 && !c.out.silent {
		c.out.segments = append(c.out.segments, segment{bytes.Clone(b), arrives})
		c.out.wake()
	}
	return len(b), nil
}

// IsOpen reports whether neither end is known to have closed the connection, as poll(2) does.
func (c *conn) IsOpen() bool {
	c.owner.net.mu.Lock()
	defer c.owner.net.mu.Unlock()
	hungUp := c.in.ended && !c.in.silent && c.owner.net.cut[c.in.link] == nil
	return !c.out.ended && !hungUp
}

func (c *conn) Close() error {
	c.owner.net.mu.Lock()
	defer c.owner.net.mu.Unlock()
	c.close()
	return nil
}

func (c *conn) close() {
	delete(c.owner.conns, c)
	c.out.ended = true
	c.out.wake()
	c.in.wake()
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.owner.net.mu.Lock()
	defer c.owner.net.mu.Unlock()
	c.in.deadline = t
	c.in.wake()
	return nil
}

func (c *conn) SetDeadline(t time.Time) error  { return c.SetReadDeadline(t) }
func (*conn) SetWriteDeadline(time.Time) error { return nil }
func (c *conn) LocalAddr() net.Addr            { return address(c.out.from) }
func (c *conn) RemoteAddr() net.Addr           { return address(c.out.to) }
