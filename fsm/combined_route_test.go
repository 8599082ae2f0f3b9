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
	}}, {1, func(g *scenario) *Command {
		if g.s.version < 13 {
			return nil
		}
		return g.request(Command{SetMaintenance: &SetMaintenance{
			Name: oneOf(g, appName, "rival"), Off: g.oneIn(2), Message: oneOf(g, "", "soon"), Allow: oneOf(g, nil, sup.AllowList{"::1"}),
		}})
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
	if g.s.version >= 13 && g.oneIn(2) {
		c.Route.Password = oneOf(g, "", sup.PasswordOff, oneOf(g, scenarioSecrets...))
		c.Route.Allow = oneOf(g, nil, sup.AllowList{"192.0.2.0/24"}, sup.AllowList{"::1"})
		c.Route.Compress, c.Route.Headers = g.oneIn(2), oneOf(g, nil, sup.ResponseHeaders{"Server": ""})
	}
}

// checkRoutes checks that a route belongs to one tree, that its secret exists, and that the table has
// every running replica and no other incarnation.
func checkRoutes(g *scenario) {
	routes, services := map[string]Route{}, g.s.Services()
	defer checkStoppedRoutes(g, services)
	for _, r := range services.Routes {
		routes[r.Name()] = r
		checkGuard(g, r)
		if r.Secret != "" && !r.UsesACME() && g.s.Secret(r.Secret) == nil {
			g.Fatalf("the secret of %s is missing", r.Name())
		}
		for _, b := range r.Replicas() {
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
		if c.Phase == Running && !slices.ContainsFunc(r.Replicas(), func(b Backend) bool { return b.Key == c.Key }) {
			g.Fatalf("the route %s has the backends %+v, want the running %s among them", r.Name(), r.Replicas(), c.Key)
		}
	}
}

// checkGuard checks that no protected child can be reached without protection, even by a program that ignores guards.
func checkGuard(g *scenario, r Route) {
	if r.Guard != nil && len(r.Backends) > 0 {
		g.Fatalf("the guarded route %s shows its backends to older programs", r.Name())
	}
	if name := r.PasswordSecret(); name != "" && g.s.Secret(name) == nil {
		g.Fatalf("the password of %s is missing", r.Name())
	}
	info, _ := g.s.Info(TopLevel(r.Owner.Supervisor))
	if want := info.Maintenance != nil; r.InMaintenance() != want {
		g.Fatalf("InMaintenance() of %s = %t, want %t like its app", r.Name(), !want, want)
	}
	for _, b := range r.Replicas() {
		own := g.s.Child(b.Key).Spec.Route
		if !own.IsProtected() {
			continue
		}
		isOwn := own.Path == r.Path && slices.Contains(own.Hosts, r.Host)
		if !r.IsProtected() || isOwn && (own.PasswordSecret() != "" && r.Guard.Password == "" || own.Allow != nil && r.Guard.Allow == nil) {
			g.Fatalf("%s has the route %+v, but is behind %s with the guard %+v", b.Key, own, r.Name(), r.Guard)
		}
	}
}

// checkStoppedRoutes checks that only trees that do not run keep routes, and that those hide no live one.
func checkStoppedRoutes(g *scenario, services Services) {
	for _, r := range services.Stopped {
		if rec := g.s.Supervisor(TopLevel(r.Owner.Supervisor)); rec == nil || rec.Status == sup.StatusRunning {
			g.Fatalf("%s keeps the route %s with the record %+v, want one that is not running", r.Owner, r.Name(), rec)
		}
		if slices.ContainsFunc(services.Routes, func(live Route) bool { return live.Name() == r.Name() }) {
			g.Fatalf("the route %s is both stopped and live", r.Name())
		}
	}
}
