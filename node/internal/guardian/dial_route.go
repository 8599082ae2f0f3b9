//go:build linux

package guardian

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/supnode/supnode/internal/container/privatenet"
	sup "github.com/supnode/supnode/supervisor"
)

// RouteOf returns the route of a connection from DialService. It returns nil if the route needs the runner,
// because it leads to several sockets, or into the network of a container.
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

// closedPortError returns the error for a port on which the command does not listen. format has one verb, for the port.
func closedPortError(t *task, port int, format string) error {
	return &privatenet.ClosedPortError{Message: fmt.Sprintf(format, port), Port: uint16(port), InContainer: t.program.ownNetwork()}
}
