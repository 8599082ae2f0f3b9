package guardian

import (
	"context"
	"net"
	"time"

	"github.com/supnode/supnode/node/agent/guardian/internal/sockdiag"
	sup "github.com/supnode/supnode/supervisor"
)

// RouteOf returns the route of a connection from Dial. It returns nil if the route needs the runner,
// because it enters a container or leads to several sockets.
//
// The runner knows nothing of the connections that use the route. To delay the command's stop signal,
// keep the first connection counted until they have ended and the route has expired.
func (r *Runner) RouteOf(ctx context.Context, k sup.Key, inc sup.Incarnation, conn *net.TCPConn) (found *Route) {
	r.mu.Lock()
	c := r.tasks[id{k, inc}]
	r.mu.Unlock()
	remote, ok := conn.RemoteAddr().(*net.TCPAddr)
	if c == nil || !ok {
		return nil
	}
	to := remote.AddrPort()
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

// Dial connects to the command. It fails if the address now leads to another socket.
func (r *Route) Dial(ctx context.Context) (*net.TCPConn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return route{to: r.To, device: r.Device, sockets: []sockdiag.Inode{sockdiag.Inode(r.Socket)}}.dial(ctx)
}
