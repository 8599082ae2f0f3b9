//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/supnode/supnode/node/agent/guardian/internal/sockdiag"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

const (
	// dialTimeout allows for SYN retransmissions after 1 and 3 seconds when a backlog overflows.
	dialTimeout = 5 * time.Second
	// routeTTL bounds how long a socket that joins the port with SO_REUSEPORT goes unnoticed. Every
	// other change is detected per connection.
	routeTTL = 100 * time.Millisecond
	// maxPorts bounds the ports cached per command.
	maxPorts = 64
	// maxSourcePorts bounds the search for a source port that selects a socket on a shared port.
	maxSourcePorts = 1000
	// maxDrain is the longest that open connections delay a stop signal.
	maxDrain = time.Second
)

// route is an address at which a command accepts connections.
type route struct {
	to      netip.AddrPort
	device  uint32
	sockets []sockdiag.Inode // the command's listeners at this address
	shared  bool             // other processes listen there too, with SO_REUSEPORT
}

// portCache is what is known about one port of a command. It is guarded by task.portLock.
type portCache struct {
	routes   []route // the last one that worked comes first; never modified in place
	resolved time.Time
	owned    map[sockdiag.Inode]bool // the listeners seen by the last scan
	scanned  time.Time
}

// Dial connects to a TCP port on which a process of the incarnation listens. It refuses the ports of
// other programs. Port 0 is its PORT. The result has all methods of [*net.TCPConn].
//
// Dial fails once the incarnation is stopping. Open connections delay its stop signal by at most one
// second or a quarter of the stop timeout, whichever is shorter.
func (r *Runner) Dial(ctx context.Context, k sup.Key, inc sup.Incarnation, port int) (net.Conn, error) {
	return r.dial(ctx, id{k, inc}, port, r.dialPort)
}

// DialService is like Dial, but does not reach the loopback ports of a private container.
func (r *Runner) DialService(ctx context.Context, k sup.Key, inc sup.Incarnation, port int) (net.Conn, error) {
	return r.dial(ctx, id{k, inc}, port, r.dialService)
}

func (r *Runner) dial(ctx context.Context, name id, port int, connect func(context.Context, *task, int, time.Duration) (*net.TCPConn, error)) (net.Conn, error) {
	if port < 0 || port > 65535 {
		return nil, fmt.Errorf("invalid port %d", port)
	}
	c, err := r.addConn(name)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if port = c.program.port(port); port == 0 {
		r.removeConn(c)
		return nil, errors.New("the command has no port")
	}
	conn, err := connect(ctx, c, port, routeTTL)
	if err != nil && ctx.Err() == nil {
		conn, err = connect(ctx, c, port, 0)
	}
	if err != nil {
		r.removeConn(c)
		return nil, err
	}
	return &trackedConn{TCPConn: conn, runner: r, task: c, release: sync.OnceFunc(func() { r.removeConn(c) })}, nil
}

type trackedConn struct {
	*net.TCPConn
	runner  *Runner
	task    *task
	release func()
}

func (c *trackedConn) Close() error {
	defer c.release()
	return c.TCPConn.Close()
}

// Detach returns the socket, so that it can be passed to another process and closed here. The
// connection counts as open until release is called.
func (c *trackedConn) Detach() (socket *net.TCPConn, release func()) { return c.TCPConn, c.release }

func (r *Runner) addConn(name id) (*task, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.tasks[name]
	switch {
	case c == nil || r.byPID[c.pid] != c:
		return nil, errors.New("the command is not running")
	case c.stop:
		return nil, errors.New("the command is stopping")
	}
	c.conns++
	return c, nil
}

func (r *Runner) removeConn(c *task) {
	r.mu.Lock()
	c.conns--
	drained := c.stop && c.conns == 0
	r.mu.Unlock()
	if drained {
		r.touch(c.id(), func(*task) {})
	}
}

// dialPort tries the routes of a port in turn, resolving them first if they are older than maxAge.
func (r *Runner) dialPort(ctx context.Context, c *task, port int, maxAge time.Duration) (*net.TCPConn, error) {
	if c.program.ownNetwork() {
		return r.dialContainerPort(ctx, c, port)
	}
	var routes []route
	oldest := time.Now().Add(-maxAge) // before waiting for the lock, so that a burst resolves once
	err := c.withPort(ctx, port, func(p *portCache) (err error) {
		if p.resolved.Before(oldest) {
			err = r.resolveRoutes(ctx, c, port, p)
		}
		routes = p.routes
		return err
	})
	if err != nil {
		return nil, err
	}
	err = r.closedPortError(c, port, "the command is not listening on port %d")
	for i, route := range routes {
		// Leave time for the other routes in case a firewall drops this one.
		attempt, cancel := context.WithTimeout(ctx, dialTimeout/time.Duration(min(len(routes)-i, 3)))
		var conn *net.TCPConn
		conn, err = route.dial(attempt)
		cancel()
		if err != nil {
			continue
		}
		if i > 0 {
			_ = c.withPort(ctx, port, func(p *portCache) error {
				p.routes = preferRoute(p.routes, route.to)
				return nil
			})
		}
		return conn, nil
	}
	return nil, err
}

// withPort calls f with the cache of a port locked.
func (c *task) withPort(ctx context.Context, port int, f func(*portCache) error) error {
	select {
	case c.portLock <- struct{}{}:
		defer func() { <-c.portLock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if c.ports[port] == nil {
		if c.ports == nil || len(c.ports) >= maxPorts {
			c.ports = map[int]*portCache{}
		}
		c.ports[port] = &portCache{}
	}
	return f(c.ports[port])
}

func preferRoute(routes []route, to netip.AddrPort) []route {
	if i := slices.IndexFunc(routes, func(r route) bool { return r.to == to }); i > 0 {
		return slices.Concat(routes[i:i+1], routes[:i], routes[i+1:])
	}
	return routes
}

func (r *Runner) resolveRoutes(ctx context.Context, c *task, port int, p *portCache) error {
	began := time.Now()
	all, err := sockdiag.Listeners(port)
	if err == nil {
		err = r.identifySockets(ctx, c, all, p)
	}
	if err != nil {
		return err
	}
	var routes []route
	for _, l := range all {
		for _, addr := range localAddrs(l) {
			to := netip.AddrPortFrom(addr, uint16(port))
			if !p.owned[l.Inode] || slices.ContainsFunc(routes, func(r route) bool { return r.to == to }) {
				continue
			}
			sockets := sockdiag.Acceptors(addr, all)
			if own := slices.DeleteFunc(sockets, func(i sockdiag.Inode) bool { return !p.owned[i] }); len(own) > 0 {
				routes = append(routes, route{to: to, device: l.Device, sockets: own, shared: len(own) < len(sockets)})
			}
		}
	}
	if len(p.routes) > 0 {
		routes = preferRoute(routes, p.routes[0].to)
	}
	p.routes, p.resolved = routes, began
	return nil
}

// localAddrs returns the addresses at which a local client reaches the socket.
func localAddrs(l sockdiag.Listener) (list []netip.Addr) {
	candidates := []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
	if !l.Addr.IsUnspecified() {
		candidates = []netip.Addr{l.Addr}
	} else if device, err := net.InterfaceByIndex(int(l.Device)); err == nil {
		candidates = interfaceIPs(device.Addrs)
	}
	for _, addr := range candidates {
		if addr.Is6() && addr.IsLinkLocalUnicast() {
			addr = addr.WithZone(strconv.Itoa(int(l.Device)))
		}
		if sockdiag.Acceptors(addr, []sockdiag.Listener{l}) != nil {
			list = append(list, addr)
		}
	}
	return list
}

// dial connects. If the command's socket listens both before and after, it has the connection.
func (r route) dial(ctx context.Context) (*net.TCPConn, error) {
	if r.current() {
		conn, err := r.connect(ctx)
		if err != nil || r.current() {
			return conn, err
		}
		conn.Close()
	}
	return nil, fmt.Errorf("the command stopped listening on %s", r.to)
}

func (r route) connect(ctx context.Context) (*net.TCPConn, error) {
	d := net.Dialer{KeepAlive: -1}
	if !r.shared {
		// DialTCP would bind to port 0 first, which is slower and excludes the ports in TIME_WAIT.
		conn, err := d.DialContext(ctx, "tcp", r.to.String())
		tcp, _ := conn.(*net.TCPConn)
		return tcp, err
	}
	// The kernel picks among SO_REUSEPORT sockets by hashing the source address.
	for range maxSourcePorts {
		from := netip.AddrPortFrom(r.to.Addr(), 1<<15+rand.N[uint16](1<<15))
		if from == r.to || !r.accepts(from) {
			continue
		}
		if conn, err := d.DialTCP(ctx, "tcp", from, r.to); !errors.Is(err, unix.EADDRINUSE) {
			return conn, err
		}
	}
	return nil, fmt.Errorf("the command shares %s with another process", r.to)
}

// accepts reports whether the kernel would give a connection from an address to the command.
func (r route) accepts(from netip.AddrPort) bool {
	found, _ := sockdiag.Query(0, r.to, from, r.device)
	return len(found) == 1 && slices.Contains(r.sockets, found[0].Inode)
}

// current reports whether the route still leads to the command.
func (r route) current() bool {
	if !r.shared && r.accepts(netip.AddrPort{}) {
		return true
	}
	all, _ := sockdiag.Listeners(int(r.to.Port()))
	sockets := sockdiag.Acceptors(r.to.Addr(), all)
	own := slices.DeleteFunc(sockets, func(i sockdiag.Inode) bool { return !slices.Contains(r.sockets, i) })
	return len(own) > 0 && (r.shared || len(own) == len(sockets))
}
