package fsm

import (
	"reflect"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	childOptions: []func(*scenario, *sup.ChildSpec){
		setPublish,
		func(g *scenario, c *sup.ChildSpec) {
			c.Behavior, c.Port, c.Labels = sup.ExecBehavior, 7000, map[string]string{"team": oneOf(g, "a", "b")}
		},
	},
	actions: []action{{1, func(g *scenario) *Command { // a second tree competes for the ports
		if g.s.version < 4 {
			return nil
		}
		c := g.worker("a")
		if g.oneIn(2) {
			setPublish(g, &c)
		}
		return g.request(Command{ApplyManifest: &ApplyManifest{Spec: spec("rival", c.WithDefaults())}})
	}}},
	invariant: func(g *scenario, _ Entry) func(Applied) { return func(Applied) { checkServices(g) } },
})

func setPublish(g *scenario, c *sup.ChildSpec) {
	c.Behavior, c.Publish = sup.ExecBehavior, sup.Publish{{
		Listen: oneOf[sup.ListenAddr](g, "127.0.0.1:80", "0.0.0.0:80", "127.0.0.1:81"), Port: 8000,
		Nodes: oneOf(g, nil, scenarioNodes[:1]), ProxyProtocol: g.oneIn(2),
	}}
}

// listening returns the published ports that the leader has found to work.
func (g *scenario) listening() []int {
	if !g.s.has(feature.SafeDeploys) {
		return nil
	}
	return subset(g, []int{80, 81})
}

// checkServices checks that a port number belongs to one tree, and that the table has every running
// publisher and no other incarnation. A cache that skips some entries must have the same table.
func checkServices(g *scenario) {
	checkMentions(g)
	if g.s.Index()%3 != 0 {
		if cached, _ := g.services.Update(g.s); !reflect.DeepEqual(cached, g.s.Services()) {
			g.Fatalf("the cache has the services %+v, want %+v", cached, g.s.Services())
		}
	}
	services := map[sup.ListenAddr]Service{}
	for _, service := range g.s.Services().Ports {
		services[service.Listen] = service
		for _, b := range service.Backends {
			switch c := g.s.Child(b.Key); {
			case c.Phase != Running:
				g.Fatalf("the backend %s of %s is %s, want it running", b.Key, service.Listen, c.Phase)
			case c.Inc != b.Inc:
				g.Fatalf("the backend %s of %s has the incarnation %v, want %v", b.Key, service.Listen, b.Inc, c.Inc)
			case TopLevel(b.Key.Supervisor) != TopLevel(service.Owner.Supervisor):
				g.Fatalf("%s has the backend %s, want only children from the tree of %s",
					service.Listen, b.Key, service.Owner)
			}
		}
	}
	trees := map[int]sup.Name{}
	for sv := range g.s.supervisors.All() {
		for c := range sv.children.All() {
			for _, p := range c.Spec.Publish {
				tree := TopLevel(c.Key.Supervisor)
				if other, ok := trees[p.Listen.Port()]; ok && other != tree {
					g.Fatalf("%s and %s both publish port %d", tree, other, p.Listen.Port())
				}
				trees[p.Listen.Port()] = tree
				service, ok := services[p.Listen]
				if !ok {
					g.Fatalf("%s publishes %s, but there is no such service", c.Key, p.Listen)
				}
				if c.Phase == Running && !slices.ContainsFunc(service.Backends, func(b Backend) bool { return b.Key == c.Key }) {
					g.Fatalf("the service %s has the backends %+v, want the running %s among them",
						p.Listen, service.Backends, c.Key)
				}
			}
		}
	}
}
