package guardian

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/supnode/supnode/internal/podman"
	"github.com/supnode/supnode/internal/privatenet"
	"github.com/supnode/supnode/node/agent/guardian/internal/proc"
	"github.com/supnode/supnode/node/agent/guardian/internal/sockdiag"
	sup "github.com/supnode/supnode/supervisor"
)

// RouteOf returns the route of a connection from DialService. It returns nil if the route needs the runner,
// because it leads to several sockets, or to the loopback address of a container.
//
// The runner knows nothing of the connections that use the route. To delay the command's stop signal,
// keep the first connection counted until they have ended and the route has expired.
func (r *Runner) RouteOf(ctx context.Context, k sup.Key, inc sup.Incarnation, conn *net.TCPConn) (found *Route) {
	c := r.findTask(k, inc)
	remote, ok := conn.RemoteAddr().(*net.TCPAddr)
	if c == nil || !ok {
		return nil
	}
	to := remote.AddrPort()
	if c.program.isPrivate() {
		return r.privateRoute(c, to)
	}
	_ = c.withPort(ctx, remote.Port, func(p *portCache) error { // only ctx can fail it
		for _, route := range p.routes {
			if valid := routeTTL - time.Since(p.resolved); valid > 0 && route.to == to && !route.shared && len(route.sockets) == 1 {
				found = &Route{To: to, Device: route.device, Socket: uint32(route.sockets[0]), Valid: valid}
			}
		}
		return nil
	})
	return found
}

// privateRoute returns the route to an address of a private container, or nil.
func (r *Runner) privateRoute(c *task, to netip.AddrPort) *Route {
	var network unix.Stat_t
	// An IPv6 address would not serve the next client.
	if init := r.initOf(c); to.Addr().Is4() && unix.Stat(proc.Path(init, "ns/net"), &network) == nil {
		return &Route{To: to, Init: init, Network: network.Ino, Valid: routeTTL}
	}
	return nil
}

// Dial connects to the command. It fails if the address now leads to another socket.
func (r *Route) Dial(ctx context.Context) (*net.TCPConn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if r.Init != 0 {
		return r.dialPrivate(ctx)
	}
	return route{to: r.To, device: r.Device, sockets: []sockdiag.Inode{sockdiag.Inode(r.Socket)}}.dial(ctx)
}

// dialPrivate connects inside a private container, in which every listener is the command's.
func (r *Route) dialPrivate(ctx context.Context) (conn *net.TCPConn, err error) {
	fd, err := unix.Open(proc.Path(r.Init, "ns/net"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	namespace := os.NewFile(uintptr(fd), "network")
	defer namespace.Close()
	var network unix.Stat_t
	if unix.Fstat(fd, &network) != nil || network.Ino != r.Network { // the PID was reused
		return nil, podman.ErrNotRunning
	}
	failed := inNetwork(namespace, func() { conn, err = privatenet.Dial(ctx, r.To) })
	return conn, cmp.Or(failed, err)
}
