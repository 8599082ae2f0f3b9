package fsm

import (
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	specOptions: []func(*scenario, *sup.Spec){makeProject, makeProject, makeProject},
	childOptions: []func(*scenario, *sup.ChildSpec){func(g *scenario, c *sup.ChildSpec) {
		if g.s.has(feature.FailedStarts) {
			c.Restart, c.Backoff, c.MaxRetries = sup.Transient, new(sup.DefaultBackoff), new(oneOf(g, 0, 0, 1))
		}
	}},
	// A service waits for as long as its dependency is down (S12a, S57). The dependency is checked on its own.
	idle: func(g *scenario, c *Child) bool {
		sv := g.s.supervisors.Get(c.Key.Supervisor)
		wait, p := g.s.dependenciesOf(sv).gate(c)
		return sv.isService(c) && c.Due && (wait || p != nil)
	},
})

func makeProject(g *scenario, s *sup.Spec) {
	if g.s.has(feature.FailedStarts) {
		s.Compose, s.Strategy = !g.oneIn(8), sup.OneForOne
	}
}

// isRetry reports whether a change starts a service again with the same spec.
func isRetry(ch sup.Change) bool { return len(ch.Fields) == 1 && ch.Fields[0] == "status" }
