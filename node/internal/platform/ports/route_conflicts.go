package ports

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// CheckRoutePorts returns a problem if a node would need one address for both the routes and a published
// port of a future table. It accepts the conflicts that the current table has too.
func (r *Router) CheckRoutePorts(ctx context.Context, services fsm.Services) *sup.Problem {
	current, next := r.table.load(), newTable(services)
	answers := r.surveyRoutes(ctx, next, "") // only a node knows its addresses
	for _, port := range next.Ports {
		for _, node := range port.Nodes {
			for i, addr := range answers[node].Addrs {
				conflicts := func(t *table) bool { return t.listens(port.Listen, node) && r.sockets[i].neededBy(t, node) }
				if overlap(addr, port.Listen.AddrPort()) && conflicts(next) && !conflicts(current) {
					return sup.InvalidSpec([]sup.FieldError{{Location: "publish", Message: fmt.Sprintf(
						"node %s cannot serve routes on %s while %s publishes %s; publish another port, or change routes.%s in the node's config file",
						node, addr, port.Owner, port.Listen, r.sockets[i].Name)}})
				}
			}
		}
	}
	return nil
}

// overlap reports whether an address of RouteConfig and that of a published port exclude each other.
func overlap(routes string, published netip.AddrPort) bool {
	if routes == "" || portOf(routes) != int(published.Port()) {
		return false
	}
	addr, err := netip.ParseAddrPort(routes) // it fails for :PORT
	return err != nil || addr == published || addr.Addr().IsUnspecified() || published.Addr().IsUnspecified()
}
