package ports

import (
	"context"
	"net"

	"github.com/supnode/supnode/node/agent/guardian"
	"github.com/supnode/supnode/node/internal/traffic/proxy"
)

// RouteOf implements proxy.Host.
func (p *Publisher) RouteOf(ctx context.Context, t proxy.Target, socket *net.TCPConn) *guardian.Route {
	return p.runner.Load().RouteOf(ctx, t.Key, t.Inc, socket) // DialChild has needed the runner
}
