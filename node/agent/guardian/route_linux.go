package guardian

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"slices"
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
		// An IPv6 address would not serve the next client.
		if init, network, err := r.namespaceOf(c); err == nil && to.Addr().Is4() {
			return &Route{To: to, Init: init, Network: network, Valid: routeTTL}
		}
		return nil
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

// namespaceOf returns the first process of a container, and the inode of its network.
func (r *Runner) namespaceOf(c *task) (init int, network uint64, err error) {
	init = r.initOf(c)
	var stat unix.Stat_t
	if unix.Stat(proc.Path(init, "ns/net"), &stat) != nil {
		return 0, 0, podman.ErrNotRunning
	}
	return init, stat.Ino, nil
}

// closedPortError describes a port so that another process can watch it. format takes the port.
func (r *Runner) closedPortError(c *task, port int, format string) (err error) {
	closed := &privatenet.ClosedPortError{Message: fmt.Sprintf(format, port), Port: uint16(port)}
	if c.program.ownNetwork() {
		closed.Init, closed.Network, err = r.namespaceOf(c)
	}
	if err != nil {
		return err
	}
	return closed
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
	failed := r.enter(func() { conn, err = privatenet.Dial(ctx, r.To) })
	return conn, cmp.Or(failed, err)
}

// Listeners returns the sorted inodes of the sockets that listen on the route's port in its network, whatever
// their addresses and owners are. It opens no connection.
func (r *Route) Listeners() (inodes []uint32, err error) {
	var all []sockdiag.Listener
	failed := r.enter(func() { all, err = sockdiag.Listeners(int(r.To.Port())) })
	for _, l := range all {
		inodes = append(inodes, uint32(l.Inode))
	}
	slices.Sort(inodes)
	return inodes, cmp.Or(failed, err)
}

// enter calls f in the route's network.
func (r *Route) enter(f func()) error {
	if r.Init == 0 {
		f()
		return nil
	}
	fd, err := unix.Open(proc.Path(r.Init, "ns/net"), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	namespace := os.NewFile(uintptr(fd), "network")
	defer namespace.Close()
	var network unix.Stat_t
	if unix.Fstat(fd, &network) != nil || network.Ino != r.Network { // the PID was reused
		return podman.ErrNotRunning
	}
	return inNetwork(namespace, f)
}
