package fsm

import (
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	childOptions: []func(*scenario, *sup.ChildSpec){
		func(g *scenario, c *sup.ChildSpec) {
			if c.Supervisor == nil && g.s.Version() >= fullyJudgedVersion {
				args := sup.ExecArgs{Image: "registry.example.com/db@" + sup.Image(testDigest("a")), Network: sup.NetworkPrivate}
				if g.s.Version() >= 13 {
					args.Network = oneOf(g, sup.NetworkPrivate, sup.NetworkInternal)
					args.Networks = oneOf(g, nil, []string{"front"}, []string{"back"}, []string{"front", "back"})
				}
				c.Behavior, c.Args, c.Port, c.Aliases = sup.ExecBehavior, sup.Args(args), 0, oneOf(g, nil, []string{"the-" + string(c.ID)})
			}
		},
		func(g *scenario, c *sup.ChildSpec) {
			if c.Supervisor == nil && g.s.Version() >= fullyJudgedVersion {
				c.Behavior, c.Publish = sup.ExecBehavior, oneOf(g, nil, sup.Publish{{Listen: "127.0.0.1:82"}})
			}
		},
	},
	invariant: func(g *scenario, _ Entry) func(Applied) {
		assigned := map[sup.Key]*Child{}
		for _, c := range g.slots(anyChild) {
			assigned[c.Key] = new(*c)
		}
		return func(Applied) {
			checkNetworks(g)
			for _, c := range g.slots(anyChild) {
				if was := assigned[c.Key]; was != nil && c.Phase == Running && !c.Inc.IsZero() && was.Inc == c.Inc && was.Spec.AssignsPort() != c.Spec.AssignsPort() {
					g.Fatalf("%s gained or lost an assigned port without a restart", c.Key)
				}
			}
		}
	},
})

// checkNetworks checks that a network has every private container that may run, and leads only to
// current incarnations of its own supervisor.
func checkNetworks(g *scenario) {
	clients, backends := map[sup.Key]bool{}, map[sup.Key]bool{}
	for _, n := range g.s.Services().Networks {
		for _, c := range n.Clients {
			clients[c.Key] = true
			checkReach(g, n, g.s.Child(c.Key))
		}
		for _, sibling := range n.Siblings {
			for _, b := range sibling.Backends {
				c := g.s.Child(b.Backend.Key)
				backends[c.Key] = true
				if c.Phase == Placed && c.LastExit == nil && !c.Disconnected() && !c.Hanging && c.Why == 0 && sibling.Settled {
					g.Fatalf("clients do not wait for the first start of %s", c.Key)
				}
				if c.Key.Supervisor != n.Supervisor {
					g.Fatalf("%s/%s has the backend %s, want only children of its own supervisor",
						n.Supervisor, sibling.ID, c.Key)
				}
				if c.Inc != b.Backend.Inc {
					g.Fatalf("the backend %s has the incarnation %v, want %v", c.Key, b.Backend.Inc, c.Inc)
				}
				if c.Phase == Stopping {
					g.Fatalf("%s/%s has the backend %s, want none that is stopping", n.Supervisor, sibling.ID, c.Key)
				}
				if slices.ContainsFunc(c.Spec.Aliases, func(alias string) bool { return !slices.Contains(sibling.Names(), alias) }) {
					g.Fatalf("the backend %s has the names %q, want all of its aliases %q",
						c.Key, sibling.Names(), c.Spec.Aliases)
				}
			}
		}
	}
	for _, c := range g.slots(anyChild) {
		if clients[c.Key] != (c.Spec.IsPrivate() && c.Phase != Unplaced) {
			g.Fatalf("%s is %s, and a client: %t", c.Key, c.Phase, clients[c.Key])
		}
		// The children of a template have no names (names.md).
		if clients[c.Key] && c.Phase == Running && !backends[c.Key] && !g.s.Supervisor(c.Key.Supervisor).hasTemplate() {
			g.Fatalf("the running client %s is no backend of its network, want it to have a name there", c.Key)
		}
	}
}

// checkReach checks that a client reaches the running siblings of its networks, and no child that is only in another.
func checkReach(g *scenario, n Network, client *Child) {
	for _, sibling := range n.Siblings {
		isShared := slices.ContainsFunc(sibling.Backends, func(b SiblingBackend) bool {
			theirs := g.s.Child(b.Backend.Key).Spec.Networks()
			return slices.ContainsFunc(client.Spec.Networks(), func(name string) bool { return slices.Contains(theirs, name) })
		})
		isSingle := len(sibling.Backends) == 1 && sibling.Backends[0].Backend.Key.Child == sibling.ID
		isSettled := isSingle && len(slices.Concat(n.Joined[sibling.ID], n.Joined[client.Key.Child])) == 2
		if got := n.Reaches(client.Key.Child, sibling.ID); isShared && !got || isSettled && !isShared && got {
			g.Fatalf("Reaches(%s, %s) = %t, want %t", client.Key, sibling.ID, got, isShared)
		}
	}
}
