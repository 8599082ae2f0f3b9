package testcluster

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/supnode/supnode/internal/testenv/bubble"
	"github.com/supnode/supnode/supervisor"
)

// network is an in-memory network. It uses loopback addresses, on which a refused connection proves
// that a node is down.
type network struct {
	links sync.WaitGroup

	mu     sync.Mutex // guards what follows
	hosts  map[string]*host
	byName map[supervisor.NodeName]*host
	open   map[*link]bool
}

// host is a node's network endpoint.
type host struct {
	addr     string
	listener *listener // nil while the node is down
	traffic  gate      // paused while the node is partitioned
}

// link is a connection between two nodes.
type link struct {
	from, to *host
	ends     [2]net.Conn // the sides that the network holds
	killed   atomic.Bool // one of the nodes was killed
}

func newNetwork() *network {
	return &network{hosts: map[string]*host{}, byName: map[supervisor.NodeName]*host{}, open: map[*link]bool{}}
}

// addr returns a node's address, allocating one on first use.
func (n *network) addr(name supervisor.NodeName) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.byName[name]
	if h == nil {
		h = &host{addr: fmt.Sprintf("127.0.0.1:%d", 1+len(n.hosts))}
		n.hosts[h.addr], n.byName[name] = h, h
	}
	return h.addr
}

// listen creates a node's listener.
func (n *network) listen(name supervisor.NodeName) net.Listener {
	l := &listener{addr: n.addr(name), calls: make(chan net.Conn), closed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.byName[name].listener = l
	return l
}

// listener implements net.Listener.
type listener struct {
	addr   string
	calls  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.calls:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return address(l.addr) }

// address implements net.Addr.
type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }

// dialFrom returns a node's dial function.
func (n *network) dialFrom(name supervisor.NodeName) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		n.mu.Lock()
		from, to := n.byName[name], n.hosts[addr]
		runs := from.listener != nil
		n.mu.Unlock()
		if to == nil {
			return nil, refused(addr)
		}
		if !runs {
			return nil, net.ErrClosed
		}
		if err := awaitReachable(ctx, from, to); err != nil {
			return nil, err
		}
		n.mu.Lock()
		l := to.listener
		n.mu.Unlock()
		if l == nil {
			return nil, refused(addr)
		}
		mine, a := net.Pipe()
		b, theirs := net.Pipe()
		between := &link{from: from, to: to, ends: [2]net.Conn{a, b}}
		select {
		case l.calls <- named{theirs, between, from.addr, addr}:
		case <-l.closed:
			return nil, refused(addr)
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: address(addr), Err: ctx.Err()}
		}
		n.connect(between)
		return named{mine, between, addr, from.addr}, nil
	}
}

// refused returns the error of a connection to a closed port.
func refused(addr string) error {
	return &net.OpError{Op: "dial", Net: "tcp", Addr: address(addr), Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
}

// named is a connection with addresses.
type named struct {
	net.Conn
	link          *link
	remote, local string
}

func (c named) RemoteAddr() net.Addr { return address(c.remote) }
func (c named) LocalAddr() net.Addr  { return address(c.local) }

// HungUp does for package rpc what poll(2) does on a socket. Without it, a call that follows Kill
// could be written before the reader has noticed, and would have an unknown outcome.
func (c named) HungUp() bool { return c.link.killed.Load() }

// connect starts relaying data in both directions.
func (n *network) connect(l *link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.open[l] = true
	var both sync.WaitGroup
	for i := range l.ends {
		both.Go(func() { n.relay(l, l.ends[i], l.ends[1-i]) })
	}
	n.links.Go(func() {
		both.Wait()
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.open, l)
	})
}

// virtualLatency lets virtual time advance while two nodes keep answering each other.
const virtualLatency = 500 * time.Microsecond

// relay copies data in one direction, stalling during partitions.
func (n *network) relay(l *link, from, to net.Conn) {
	b := make([]byte, 32<<10)
	for {
		k, err := from.Read(b)
		if bubble.Inside() {
			time.Sleep(virtualLatency)
		}
		_ = awaitReachable(context.Background(), l.from, l.to)
		if err == nil {
			_, err = to.Write(b[:k])
		}
		if err != nil {
			from.Close()
			to.Close()
			return
		}
	}
}

// awaitReachable waits for the end of a partition of either host.
func awaitReachable(ctx context.Context, from, to *host) error {
	return cmp.Or(from.traffic.wait(ctx), to.traffic.wait(ctx))
}

func (n *network) traffic(name supervisor.NodeName) *gate {
	n.mu.Lock()
	defer n.mu.Unlock()
	return &n.byName[name].traffic
}

// disconnect closes a node's connections and its listener.
func (n *network) disconnect(name supervisor.NodeName) {
	n.traffic(name).resume()
	n.mu.Lock()
	defer n.mu.Unlock()
	h := n.byName[name]
	if h.listener != nil {
		h.listener.Close()
		h.listener = nil
	}
	for l := range n.open {
		if l.from == h || l.to == h {
			l.killed.Store(true)
			l.ends[0].Close()
			l.ends[1].Close()
		}
	}
}

// close closes all connections and waits for their goroutines.
func (n *network) close() {
	n.mu.Lock()
	for l := range n.open {
		l.ends[0].Close()
		l.ends[1].Close()
	}
	n.mu.Unlock()
	n.links.Wait()
}
