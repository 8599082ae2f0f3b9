//go:build linux

package guardian

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/internal/container/privatenet"
	"github.com/supnode/supnode/node/internal/guardian/internal/proc"
	sup "github.com/supnode/supnode/supervisor"
	"golang.org/x/sys/unix"
)

// RouteOf returns the route of a connection from DialService. It returns nil if the route needs the runner,
// because it leads to several sockets, or to the loopback address of a container.
//
// The runner knows nothing of the connections that use the route. To delay the command's stop signal,
// keep the first connection counted until they have ended and the route has expired.
func (r *Runner) RouteOf(ctx context.Context, k sup.Key, inc sup.Incarnation, conn *net.TCPConn) (found *Route) {
	t := r.findTask(k, inc)
	remote, ok := conn.RemoteAddr().(*net.TCPAddr)
	if t == nil || !ok {
		return nil
	}
	to := remote.AddrPort()
	if t.program.isPrivate() {
		// A Route must serve every client, which an IPv6 address of the container would not.
		if init, network, err := r.namespaceOf(t); err == nil && to.Addr().Is4() {
			return &Route{To: to, Init: init, Network: network, Valid: routeTTL}
		}
		return nil
	}
	_ = t.ports.with(ctx, remote.Port, func(p *portCache) error { // only ctx can fail it
		for _, route := range p.routes {
			validFor := routeTTL - time.Since(p.resolved)
			hasOneSocket := !route.shared && len(route.sockets) == 1
			if validFor > 0 && route.to == to && hasOneSocket {
				found = &Route{To: to, Device: route.device, Socket: uint32(route.sockets[0]), Valid: validFor}
			}
		}
		return nil
	})
	return found
}

// namespaceOf returns the first process of a container, and the inode of its network.
func (r *Runner) namespaceOf(t *task) (init int, network uint64, err error) {
	init = r.initOf(t)
	var stat unix.Stat_t
	if unix.Stat(proc.Path(init, "ns/net"), &stat) != nil {
		return 0, 0, podman.ErrNotRunning
	}
	return init, stat.Ino, nil
}

// closedPortError returns the error for a port on which the command does not listen. The error identifies
// the port's network, so that another process can wait for it to open. format has one verb, for the port.
func (r *Runner) closedPortError(t *task, port int, format string) (err error) {
	closed := &privatenet.ClosedPortError{Message: fmt.Sprintf(format, port), Port: uint16(port)}
	if t.program.ownNetwork() {
		closed.Init, closed.Network, err = r.namespaceOf(t)
	}
	if err != nil {
		return err
	}
	return closed
}
