package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/cli/eventline"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

// routes returns the status of the cluster's routes. It only adds to other output, so it reports no error.
func (c *command) routes(ctx context.Context) []supervisor.RouteInfo {
	var list struct{ Routes []supervisor.RouteInfo }
	if cluster, err := c.cluster(); err == nil {
		_ = cluster.Get(ctx, &list, nil, "v1", "ports")
	}
	return list.Routes
}

// describeRoutes returns a line for each route.
func describeRoutes(routes []supervisor.RouteInfo) (lines []string) {
	for _, r := range routes {
		line := fmt.Sprintf("%s to %s/%s, %d ready", r.URL, r.Supervisor, r.Child, r.Ready)
		if r.Expires != nil {
			line += ", certificate valid until " + r.Expires.Format(time.DateOnly)
		}
		lines = append(lines, line)
	}
	return lines
}

// routeWait is how long apply and run wait for a route to work, which may need a new certificate.
const routeWait = 10 * time.Second

// printURLs prints where a manifest that was just applied is served, and what prevents that.
func (c *command) printURLs(ctx context.Context, top string, manifest []byte) {
	if c.isJSON() || !hasRoute(manifest) {
		return
	}
	var routes []supervisor.RouteInfo
	pending := func(r supervisor.RouteInfo) bool { return slices.Contains(r.Problems, supervisor.NoCertificateYet) }
	wait, cancel := context.WithTimeout(ctx, routeWait)
	defer cancel()
	for done := false; !done && poll.Sleep(wait, 100*time.Millisecond); { // the node's table follows the apply
		routes = slices.DeleteFunc(c.routes(ctx), func(r supervisor.RouteInfo) bool {
			return !strings.HasPrefix(string(r.Supervisor)+"/", top+"/")
		})
		done = len(routes) > 0 && !slices.ContainsFunc(routes, pending)
	}
	for _, r := range routes {
		fmt.Fprintf(c.Out, "%s/%s: %s\n", r.Supervisor, r.Child, r.URL)
		for _, problem := range r.Problems {
			fmt.Fprintf(c.Err, "warning: %s: %s\n", r.URL, eventline.Printable(problem))
		}
	}
}

func hasRoute(manifest []byte) bool {
	var spec supervisor.Spec
	if json.Unmarshal(manifest, &spec) == nil {
		for _, c := range spec.Workers("", supervisor.ListedWorkers) {
			if c.Route != nil {
				return true
			}
		}
	}
	return false
}

// urlsOf returns the URLs of the children that have a route.
func (c *command) urlsOf(ctx context.Context, children []supervisor.ChildInfo) func(supervisor.ChildInfo) string {
	urls := map[supervisor.Key]string{}
	if slices.ContainsFunc(children, func(ch supervisor.ChildInfo) bool { return ch.Route != nil }) {
		for _, r := range slices.Backward(c.routes(ctx)) {
			urls[supervisor.Key{Supervisor: r.Supervisor, Child: r.Child}] = r.URL
		}
	}
	return func(ch supervisor.ChildInfo) string {
		return urls[supervisor.Key{Supervisor: ch.Supervisor, Child: cmp.Or(ch.ReplicaOf, ch.ID)}]
	}
}

func describeRoute(r *supervisor.Route) string {
	if r == nil {
		return ""
	}
	return strings.Join(r.Hosts, ", ") + when(r.Path != "/", " at "+r.Path) + when(r.Port != 0, fmt.Sprintf(" to port %d", r.Port)) + ", tls " + r.TLS
}
