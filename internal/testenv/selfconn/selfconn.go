// Package selfconn provides a listener that only its own process can reach.
package selfconn

import (
	"context"
	"io"
	"net"
	"os"
	"sync"
	"syscall"

	"github.com/supnode/supnode/internal/testenv/bubble"
)

// Listener accepts the connections that its Dial makes. It reports a TCP address, but binds no port.
type Listener struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

// Listen returns a listener that reports the address addr.
func Listen(addr net.Addr) *Listener {
	return &Listener{addr: addr, conns: make(chan net.Conn), closed: make(chan struct{})}
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *Listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return l.addr }

// Dial connects to the listener. Any other address is unreachable, which unlike a refusal is no proof that
// a node has died.
func (l *Listener) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if addr != l.addr.String() {
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ENETUNREACH}
	}
	connect := socketPair
	if bubble.Inside() {
		connect = pipePair
	}
	client, server, err := connect()
	if err != nil {
		return nil, err
	}
	select {
	case l.conns <- conn{server, l.addr}:
		return conn{client, l.addr}, nil
	case <-l.closed:
		err = net.ErrClosed
	case <-ctx.Done():
		err = ctx.Err()
	}
	client.Close()
	server.Close()
	return nil, err
}

// socketPair returns connected sockets. Unlike the ends of net.Pipe, they can both write before either reads.
func socketPair() (a, b net.Conn, err error) {
	syscall.ForkLock.RLock() // no child may inherit the descriptors before they are closed
	defer syscall.ForkLock.RUnlock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	first, second := os.NewFile(uintptr(fds[0]), "socket"), os.NewFile(uintptr(fds[1]), "socket")
	defer first.Close()
	defer second.Close()
	if a, err = net.FileConn(first); err != nil {
		return nil, nil, err
	}
	if b, err = net.FileConn(second); err != nil {
		a.Close()
		return nil, nil, err
	}
	return a, b, nil
}

// pipePair is like socketPair, but does not stop virtual time. Its goroutines end when either end is closed.
func pipePair() (a, b net.Conn, err error) {
	a, behindA := net.Pipe()
	b, behindB := net.Pipe()
	relay := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // the ends see a failure as a closed connection
		to.Close()
	}
	go relay(behindA, behindB)
	go relay(behindB, behindA)
	return a, b, nil
}

// conn has the listener's address at both ends.
type conn struct {
	net.Conn
	addr net.Addr
}

func (c conn) LocalAddr() net.Addr  { return c.addr }
func (c conn) RemoteAddr() net.Addr { return c.addr }
