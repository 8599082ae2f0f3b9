package ports

import (
	"context"
	"fmt"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/service"
	"github.com/supnode/supnode/node/internal/traffic/proxy"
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
	t := r.table.load()
	for _, l := range closedListeners(t, r.surveyRoutes(ctx, t, "")) {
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

// routeHealth adds up what the nodes know about a route. It fails if it does on any node, because
// that node's visitors have no other.
func routeHealth(route fsm.Route, answers map[sup.NodeName]routeStatus) (sum proxy.RouteHealth) {
	others := 0
	for _, node := range route.Nodes {
		h := answers[node].Health[route.Name()]
		sum.Requests, sum.Failed, sum.Seconds = sum.Requests+h.Requests, sum.Failed+h.Failed, sum.Seconds+h.Seconds
		if h.Failure != "" && sum.Failure != "" {
			others++
		} else if h.Failure != "" {
			sum.Failure = fmt.Sprintf("on %s, %s", node, h.Failure)
		}
	}
	if others > 0 {
		sum.Failure += fmt.Sprintf(" (it fails on %d nodes)", 1+others)
	}
	return sum
}

func (r *Router) failingRoutes(ctx context.Context) (found []service.Problem) {
	t := r.table.load()
	answers := r.surveyRoutes(ctx, t, "")
	for _, route := range t.Routes {
		if failure := routeHealth(route, answers).Failure; failure != "" {
			top, _, _ := strings.Cut(string(route.Owner.Supervisor), "/")
			found = append(found, service.WorkloadProblem(route.Owner.Supervisor,
				"route %s is failing: %s; see `supnode logs %s --access`", route.Name(), failure, top))
		}
	}
	return found
}
