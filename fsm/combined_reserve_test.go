package fsm

import sup "github.com/supnode/supnode/supervisor"

// reserve. The leader enforces it, so node/internal/leader tests the placement.
var _ = addFeature(combinedFeature{
	childOptions: []func(*scenario, *sup.ChildSpec){func(g *scenario, c *sup.ChildSpec) {
		if c.Behavior == sup.ExecBehavior {
			c.Reserve = &sup.Reserve{Memory: oneOf[sup.Size](g, 1<<20, 1<<30)}
		}
	}},
})
