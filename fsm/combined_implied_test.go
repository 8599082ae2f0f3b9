package fsm

import (
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// The timeouts and the selector that a manifest leaves out are implied without any option.
var _ = addFeature(combinedFeature{
	childOptions: []func(*scenario, *sup.ChildSpec){func(g *scenario, c *sup.ChildSpec) {
		if c.Behavior != sup.ExecBehavior || !g.s.has(feature.CommandDefaults) {
			return
		}
		if g.s.has(feature.ExplicitProjects) && g.oneIn(2) {
			c.Scratch = []string{"/cache"}
		}
		if g.oneIn(2) {
			c.SharedPaths = []string{"/srv"}
		} else if !c.PerNode && c.Selector == nil && !c.HasNamedVolume() { // as the leader does for a host path
			c.Imply(func(i *sup.Implied) { i.Node = "n1" })
		}
	}},
	specOptions: []func(*scenario, *sup.Spec){func(g *scenario, s *sup.Spec) {
		if s.Name != "" && g.s.has(feature.CommandDefaults) {
			s.Origin = &sup.Origin{Repository: oneOf(g, "", "git.test/shop"), Directory: "/shop", NamedAfterDirectory: g.oneIn(2)}
		}
		if s.Origin != nil && g.s.has(feature.ExplicitProjects) {
			s.Origin.Files, s.Origin.Remotes = []string{"compose.yaml"}, []string{"git.test/shop"}
			// The leader removes these, and Apply must not depend on that.
			s.Origin.Remote, s.Origin.Tracked, s.Origin.Confirmed, s.Origin.Explicit = "git.test/shop", true, true, true
		}
	}},
})
