package ports

import (
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/platform/proxy"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

func (p *Publisher) idleListeners(context.Context) (found []service.Problem) {
	if s := p.host.Server(); s != nil && s.IsLeader() {
		s.ViewServices(func(state *fsm.State, services fsm.Services) { found = findIdleListeners(state, services) })
	}
	return found
}

// findIdleListeners finds the routes and ports whose children are neither running nor about to. An unready
// child is a backend of last resort, and an outage.
func findIdleListeners(state *fsm.State, services fsm.Services) (found []service.Problem) {
	check := func(what string, owner sup.Key, backends []fsm.Backend) {
		if len(backends) == 0 && state.Busy(owner.Supervisor) == 0 {
			found = append(found, service.WorkloadProblem(owner.Supervisor,
				"%s has no backend; start %s or scale it up", what, owner).About(what))
		}
	}
	for _, r := range services.Routes {
		if !r.InMaintenance() { // its visitors get the notice either way
			check("route "+r.Name(), r.Owner, r.Replicas())
		}
	}
	for _, p := range services.Ports {
		check("port "+string(p.Listen), p.Owner, p.Backends)
	}
	return found
}

func (p *Publisher) closedPorts(ctx context.Context) (found []service.Problem) {
	for _, port := range p.Ports(ctx) {
		for _, closed := range port.Problems {
			found = append(found, service.Problem{Node: closed.Node, Supervisor: port.Supervisor, Subject: string(port.Listen),
				Detail: fmt.Sprintf("cannot listen on %s for %s/%s: %s", port.Listen, port.Supervisor, port.Child, closed.Reason)})
		}
	}
	return found
}

func (r *Router) closedRouteListeners(ctx context.Context) (found []service.Problem) {
	t := r.table.load()
	for _, l := range closedListeners(t, r.surveyRoutes(ctx, t, "")) {
		found = append(found, service.Problem{
			Node: l.Node, Subject: l.Addr, Detail: fmt.Sprintf("cannot listen on %s for routes: %s", l.Addr, l.Reason),
		})
	}
	return found
}

func (r *Router) routeCertificates(context.Context) (found []service.Problem) {
	for route, why := range r.CertificateProblems {
		found = append(found, service.WorkloadProblem(route.Owner.Supervisor, "host %s: %s", route.Host, why).About(route.Host))
	}
	return found
}

// routeHealth adds up what the nodes know about a route, and judges the sum.
func routeHealth(route fsm.Route, answers map[sup.NodeName]routeStatus) (sum proxy.RouteHealth) {
	for _, node := range route.Nodes {
		h := answers[node].Health[route.Name()]
		sum.Requests, sum.Failed, sum.Seconds = sum.Requests+h.Requests, sum.Failed+h.Failed, sum.Seconds+h.Seconds
		sum.Samples = append(sum.Samples, h.Samples...)
	}
	if route.InMaintenance() { // no later success would outweigh the failures from before it
		sum.Samples = nil
	}
	sum.Failure = proxy.Judge(sum.Samples, "requests")
	return sum
}

func (r *Router) failingRoutes(ctx context.Context) (found []service.Problem) {
	t := r.table.load()
	answers := r.surveyRoutes(ctx, t, "")
	for _, route := range t.Routes {
		if failure := routeHealth(route, answers).Failure; failure != "" {
			found = append(found, service.WorkloadProblem(route.Owner.Supervisor, "route %s is failing: %s",
				route.Name(), failure).About(route.Name()))
		}
	}
	return found
}

// silentRoutes omits the routes without a backend, whose children are either down or stopped.
func (r *Router) silentRoutes(ctx context.Context) (found []service.Problem) {
	t := r.table.load()
	answers := r.surveyRoutes(ctx, t, "")
	for _, route := range t.Routes {
		h := routeHealth(route, answers)
		if failure := proxy.JudgeSilence(h.Samples); failure != "" && h.Failure == "" && len(route.Replicas()) > 0 {
			p := service.WorkloadProblem(route.Owner.Supervisor, "route %s may still be failing: %s", route.Name(), failure)
			found = append(found, p.About(route.Name()))
		}
	}
	return found
}

// failingPorts omits the ports without a backend, whose children are either down or stopped.
func (p *Publisher) failingPorts(ctx context.Context) (found []service.Problem) {
	t := p.table.load()
	answers := p.survey(ctx, t.Services)
	for _, port := range t.Ports {
		var samples []proxy.Sample
		for _, node := range port.Nodes {
			samples = append(samples, answers[node][port.Listen].Samples...)
		}
		if failure := proxy.Judge(samples, "connections"); failure != "" && len(port.Backends) > 0 {
			found = append(found, service.WorkloadProblem(port.Owner.Supervisor, "port %s is failing: %s",
				port.Listen, failure).About(string(port.Listen)))
		}
	}
	return found
}
