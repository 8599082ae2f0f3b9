package rpc

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// keepAlive detects a dead peer on an idle connection in about twenty seconds.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 5 * time.Second, Count: 3}

// userTimeout closes a connection whose data stays unacknowledged. By default the kernel retries
// for about 15 minutes, with exponential backoff that delays recovery from a partition.
const userTimeout = 10 * time.Second

// lingerFor is how long a closing connection waits for the peer to read the final frame. Closing
// while the peer is still sending would reset the connection and could discard it.
const lingerFor = 250 * time.Millisecond

// tune sets a socket's options; sockets that are not TCP have none.
func (p *Port) tune(c net.Conn) {
	t, ok := c.(*net.TCPConn)
	if !ok {
		return
	}
	rc, err := t.SyscallConn()
	if err != nil {
		return
	}
	// Best effort: without it, a dead connection only takes longer to detect.
	_ = rc.Control(func(fd uintptr) {
		_ = setUserTimeout(int(fd), p.Timeout(userTimeout))
		retransmitEarly(int(fd))
	})
}

// dialSocket opens a direct connection to a node, without a handshake.
func (p *Port) dialSocket(ctx context.Context, addr string, to sup.NodeName) (net.Conn, error) {
	if err := p.allowPlain("the address of node "+string(to), addr); err != nil {
		return nil, err
	}
	dial := p.cfg.Dial
	if dial == nil {
		dial = p.names.dialContext
	}
	raw, err := dial(ctx, "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("cannot reach node %s: %w", to, err)
	}
	if err := p.checkServer(raw, to); err != nil {
		raw.Close()
		return nil, err
	}
	p.tune(raw)
	return raw, nil
}

// CheckPort returns nil if the port of a node accepts a new TCP connection. It makes no handshake, so
// the node's kernel answers even while its process is busy. Unlike Probe, a failure proves nothing
// about the node's process.
func (p *Port) CheckPort(ctx context.Context, addr string, to sup.NodeName) error {
	c, err := p.dialSocket(ctx, addr, to)
	if err == nil {
		c.Close()
	}
	return err
}

// newSocketPoller returns a function that reports whether the socket accepts a small write without blocking
// (Linux: sk_stream_is_writeable) and whether the peer has hung up. Both are false for connections
// other than TCP, except that the in-memory ones of package supnodetest report a hang-up.
func newSocketPoller(c net.Conn) func() (free, over bool) {
	if m, ok := c.(interface{ HungUp() bool }); ok {
		return func() (free, over bool) { return false, m.HungUp() }
	}
	nothing := func() (free, over bool) { return false, false }
	t, ok := c.(*net.TCPConn)
	if !ok {
		return nothing
	}
	rc, err := t.SyscallConn()
	if err != nil {
		return nothing
	}
	var mu sync.Mutex // guards ask, which is reused because polls are frequent
	ask := []unix.PollFd{{Events: unix.POLLOUT | hungUp}}
	poll := func(fd uintptr) {
		ask[0].Fd, ask[0].Revents = int32(fd), 0
		_, _ = unix.Poll(ask, 0) // an interrupted poll reports no events
	}
	return func() (free, over bool) {
		mu.Lock()
		defer mu.Unlock()
		if rc.Control(poll) != nil {
			return false, false // closed here
		}
		seen := ask[0].Revents
		return seen&unix.POLLOUT != 0, seen&(hungUp|unix.POLLHUP|unix.POLLERR) != 0
	}
}

// linger half-closes a connection and briefly discards its input before closing it.
func linger(c net.Conn) {
	if h, ok := c.(interface{ CloseWrite() error }); ok {
		if h.CloseWrite() == nil && c.SetReadDeadline(time.Now().Add(lingerFor)) == nil {
			_, _ = io.Copy(io.Discard, io.LimitReader(c, MaxFrame))
		}
	}
	c.Close()
}

// MaxFiles returns the open file limit of this process.
func MaxFiles() int {
	var r unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &r); err != nil || r.Cur > 1<<20 {
		return 1 << 20
	}
	return int(r.Cur)
}

func dialTCP(ctx context.Context, network, addr string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: keepAlive}
	return d.DialContext(ctx, network, addr)
}

// Socket returns the listening socket, or nil if the listener has none. The guardian holds a
// duplicate until all commands have exited (P0). A duplicate must remain non-blocking, or Close
// hangs.
func (p *Port) Socket() syscall.Conn {
	s, _ := p.listener.(syscall.Conn)
	return s
}
