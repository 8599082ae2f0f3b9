package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	childOptions: []func(*scenario, *sup.ChildSpec){setRoute},
	actions: []action{{1, func(g *scenario) *Command { // a second tree competes for the routes
		if g.s.version < 5 {
			return nil
		}
		c := g.worker("a")
		if g.oneIn(2) {
			setRoute(g, &c)
		}
		return g.request(Command{ApplyManifest: &ApplyManifest{Spec: spec("rival", c.WithDefaults())}})
	}}},
	invariant: func(g *scenario, _ Entry) func(Applied) { return func(Applied) { checkRoutes(g) } },
})

func setRoute(g *scenario, c *sup.ChildSpec) {
	c.Behavior, c.Route = sup.ExecBehavior, &sup.Route{Hosts: []string{oneOf(g, "a.test", "b.test")}, Path: oneOf(g, "/", "/api"), Port: 8000,
		TLS: oneOf(g, sup.TLSOff, sup.TLSACME, oneOf(g, scenarioSecrets...)), Nodes: oneOf(g, nil, scenarioNodes[:1])}
	if g.s.version >= 6 && c.Route.Path == "/api" {
		c.Route.ResponseTimeout = 30e9
	}
	c.Route.Sticky = g.s.version >= 9 && c.Route.Nodes == nil
	if c.Route.Hosts[0] == "b.test" { // a written limit protects the start, even if it is the default
		c.InitTimeout = new(sup.DefaultInitTimeout)
	}
	if g.s.version >= 6 && g.oneIn(3) {
		c.Route.RedirectFrom = []string{oneOf(g, "a.test", "www.test")}
	}
}

// checkRoutes checks that a route belongs to one tree, that its secret exists, and that the table has
// every running replica and no other incarnation.
func checkRoutes(g *scenario) {
	routes := map[string]Route{}
	for _, r := range g.s.Services().Routes {
		routes[r.Name()] = r
		if r.Secret != "" && !r.UsesACME() && g.s.Secret(r.Secret) == nil {
			g.Fatalf("the secret of %s is missing", r.Name())
		}
		for _, b := range r.Backends {
			switch c := g.s.Child(b.Key); {
			case c.Phase != Running:
				g.Fatalf("the backend %s of %s is %s, want it running", b.Key, r.Name(), c.Phase)
			case c.Inc != b.Inc:
				g.Fatalf("the backend %s of %s has the incarnation %v, want %v", b.Key, r.Name(), b.Inc, c.Inc)
			case (b.Version == 0) != (r.StickyKey == ""):
				g.Fatalf("the backend %s of %s has version %d with the sticky key %q, want both or neither",
					b.Key, r.Name(), b.Version, r.StickyKey)
			}
		}
	}
	for _, c := range g.slots(anyChild) {
		if c.Spec.Route == nil {
			continue
		}
		r := routes[c.Spec.Route.Hosts[0]+c.Spec.Route.Path]
		if c.Spec.Route.Sticky && r.StickyKey == "" {
			g.Fatalf("the route of %s is not sticky", c.Key)
		}
		if TopLevel(r.Owner.Supervisor) != TopLevel(c.Key.Supervisor) {
			g.Fatalf("the route of %s is owned by %s, want an owner in the same tree", c.Key, r.Owner)
		}
		if c.Phase == Stopping && !r.Draining {
			g.Fatalf("%s is stopping, but its route is not draining: %+v", c.Key, r)
		}
		if c.Phase == Running && !slices.ContainsFunc(r.Backends, func(b Backend) bool { return b.Key == c.Key }) {
			g.Fatalf("the route %s has the backends %+v, want the running %s among them", r.Name(), r.Backends, c.Key)
		}
	}
}
