package ports

import (
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// idleListeners finds the routes and ports whose children are neither running nor about to. An unready
// child is a backend of last resort, and an outage.
func idleListeners(state *fsm.State) (found []service.Problem) {
	check := func(what string, owner sup.Key, backends []fsm.Backend) {
		if len(backends) == 0 && state.Busy(owner.Supervisor) == 0 {
			found = append(found, service.WorkloadProblem(owner.Supervisor, "%s has no backend; start %s or scale it up", what, owner))
		}
	}
	services := state.Services()
	for _, r := range services.Routes {
		check("route "+r.Name(), r.Owner, r.Backends)
	}
	for _, p := range services.Ports {
		check("port "+string(p.Listen), p.Owner, p.Backends)
	}
	return found
}

func (p *Publisher) closedPorts(ctx context.Context) (found []service.Problem) {
	for _, port := range p.Ports(ctx) {
		for _, closed := range port.Problems {
			found = append(found, service.Problem{Node: closed.Node, Supervisor: port.Supervisor,
				Detail: fmt.Sprintf("cannot listen on %s for %s/%s: %s", port.Listen, port.Supervisor, port.Child, closed.Reason)})
		}
	}
	return found
}

func (r *Router) closedRouteListeners(ctx context.Context) (found []service.Problem) {
	for _, l := range r.ClosedListeners(ctx) {
		found = append(found, service.Problem{Node: l.Node, Detail: fmt.Sprintf("cannot listen on %s for routes: %s", l.Addr, l.Reason)})
	}
	return found
}

func (r *Router) routeCertificates(context.Context) (found []service.Problem) {
	for route, why := range r.CertificateProblems {
		found = append(found, service.WorkloadProblem(route.Owner.Supervisor, "host %s: %s", route.Host, why))
	}
	return found
}
