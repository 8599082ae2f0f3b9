package fsm

import "github.com/supnode/supnode/internal/feature"

// Registrations by rebooted or copied nodes.
var _ = addFeature(combinedFeature{
	actions: []action{{2, func(g *scenario) *Command {
		if !g.s.has(feature.NodeInstances) {
			return nil
		}
		c := g.join(oneOf(g, scenarioNodes...))
		c.Register.Instance = oneOf[uint64](g, 1, 2)
		return c
	}}},
	invariant: func(g *scenario, e Entry) func(Applied) {
		if len(e.Commands) != 1 || e.Commands[0].Register == nil {
			return func(Applied) {}
		}
		r := e.Commands[0].Register
		n := g.s.Node(r.Node)
		inUse := n != nil && n.Live() && !n.Voter && otherInstance(n.Instance, r.Instance)
		return func(a Applied) {
			if inUse && a.Results[0].Status == OK {
				g.Fatalf("instance %d of %s displaced a live session (P5)", r.Instance, r.Node)
			}
		}
	},
})
