package fsm

import (
	"encoding/json"
	"strings"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

func testDigest(digit string) sup.Digest {
	return sup.Digest(sup.DigestPrefix + strings.Repeat(digit, 64))
}

func bundledArgs(d sup.Digest) []json.RawMessage {
	return sup.Args(sup.ExecArgs{Command: "./app", Bundle: d})
}

var _ = addFeature(combinedFeature{
	actions: []action{
		{4, func(g *scenario) *Command {
			return &Command{ListBundle: &ListBundle{Digest: testDigest(oneOf(g, "1", "2", "3")), Size: 1, Entries: 1}}
		}},
		// The replica lags, like the state that the leader has scanned.
		{3, func(g *scenario) *Command {
			if c := oneOf(g, g.replica, g.s).Capture().UnusedBundles(0); c != nil {
				return &Command{UnlistBundles: c}
			}
			return nil
		}},
		{2, func(g *scenario) *Command {
			if c, p := oneOf(g, g.replica, g.s).Capture().DeleteBundle(testDigest(oneOf(g, "1", "2", "3"))); p == nil {
				return &Command{UnlistBundles: c}
			}
			return nil
		}},
	},
	childOptions: []func(*scenario, *sup.ChildSpec){func(g *scenario, c *sup.ChildSpec) {
		if b := oneOf(g, g.s.Bundles()...); b != nil && c.Supervisor == nil {
			c.Behavior, c.Args = sup.ExecBehavior, bundledArgs(b.Digest)
		}
	}},
	invariant: func(g *scenario, _ Entry) func(Applied) {
		listed := g.s.Bundles()
		return func(Applied) {
			// Not judged, for speed: most entries of a scenario without bundles.
			if len(listed) == 0 && len(g.s.Bundles()) == 0 && g.s.index%16 != 0 || !g.s.has(feature.Bundles) {
				return
			}
			referenced := g.s.Capture().referencedBundles(!g.s.has(feature.DeletedBundles))
			for d, use := range g.s.BundleUses() {
				if len(use.Users) > 0 {
					referenced[d] = appName
				}
			}
			for d := range referenced {
				if g.s.Bundle(d) == nil {
					g.Fatalf("bundle %s is referenced but not listed", d.Short())
				}
			}
		}
	},
})
