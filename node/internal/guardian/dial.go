//go:build linux

package guardian

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/container/privatenet"
	"github.com/supnode/supnode/node/internal/guardian/internal/sockdiag"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// Dial connects to a TCP port on which a process of the incarnation listens. It refuses the ports of other
// programs. Port 0 stands for the port in the command's variable PORT. The result has all methods of
// [*net.TCPConn].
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

// DialMapped is like DialService for the clients of a container's mapped port.
func (r *Runner) DialMapped(ctx context.Context, k sup.Key, inc sup.Incarnation, port int) (net.Conn, error) {
	return r.dial(ctx, id{k, inc}, port, r.dialBridge)
}

func (r *Runner) dial(
	ctx context.Context, name id, port int,
	connect func(context.Context, *task, int, time.Duration) (*net.TCPConn, error),
) (net.Conn, error) {
	if port < 0 || port > 65535 {
		return nil, fmt.Errorf("invalid port %d", port)
	}
	t, err := r.addConn(name)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	port = t.program.port(port)
	if port == 0 {
		r.removeConn(t)
		return nil, errors.New("the command has no port")
	}
	conn, err := connect(ctx, t, port, routeTTL)
	if err != nil && ctx.Err() == nil { // the cached routes may be outdated
		conn, err = connect(ctx, t, port, uncached)
	}
	if err != nil {
		r.removeConn(t)
		return nil, err
	}
	return &trackedConn{TCPConn: conn, runner: r, task: t, release: sync.OnceFunc(func() { r.removeConn(t) })}, nil
}

// dialPort tries the routes of a port in turn, resolving them first if they are older than maxAge.
func (r *Runner) dialPort(ctx context.Context, t *task, port int, maxAge time.Duration) (*net.TCPConn, error) {
	if t.program.ownNetwork() {
		return r.dialContainerPort(ctx, t, port)
	}
	var routes []route
	oldest := time.Now().Add(-maxAge) // read before the lock, so that concurrent callers share one lookup
	err := t.ports.with(ctx, port, func(p *portCache) (err error) {
		if p.resolved.Before(oldest) {
			err = r.resolveRoutes(ctx, t, port, p)
		}
		routes = p.routes
		return err
	})
	if err != nil {
		return nil, err
	}
	err = closedPortError(t, port, "the command is not listening on port %d") // the result if there is no route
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
			_ = t.ports.with(ctx, port, func(p *portCache) error {
				p.routes = preferRoute(p.routes, route.to)
				return nil
			})
		}
		return conn, nil
	}
	return nil, err
}

// resolveRoutes finds the addresses at which the command's own sockets accept connections to a port.
func (r *Runner) resolveRoutes(ctx context.Context, t *task, port int, p *portCache) error {
	began := time.Now()
	all, err := sockdiag.Listeners(port)
	if err == nil {
		err = r.identifySockets(ctx, t, all, p)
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

// dialService is dialPort for the traffic of clients and siblings. It connects to a private container at
// its bridge address, and so cannot reach the ports that listen only on its loopback interface.
func (r *Runner) dialService(ctx context.Context, t *task, port int, maxAge time.Duration) (*net.TCPConn, error) {
	if !t.program.isPrivate() {
		return r.dialPort(ctx, t, port, maxAge)
	}
	return r.dialBridge(ctx, t, port, maxAge)
}

func (r *Runner) dialBridge(ctx context.Context, t *task, port int, _ time.Duration) (*net.TCPConn, error) {
	conn, err := r.inContainer(t, func() (*net.TCPConn, error) {
		addr, err := bridgeAddr()
		if err != nil {
			return nil, err
		}
		return privatenet.Dial(ctx, netip.AddrPortFrom(addr, uint16(port)))
	})
	if errors.Is(err, unix.ECONNREFUSED) {
		err = closedPortError(t, port, "the command is not listening on 0.0.0.0:%d in its container")
	}
	return conn, err
}
