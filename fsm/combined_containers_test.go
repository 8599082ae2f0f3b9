package fsm

import (
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	childOptions: []func(*scenario, *sup.ChildSpec){func(g *scenario, c *sup.ChildSpec) {
		if c.Supervisor != nil || !g.s.has(feature.Bundles) {
			return
		}
		args := sup.ExecArgs{Image: "registry.example.com/web@" + sup.Image(testDigest(oneOf(g, "a", "b")))}
		if b := oneOf(g, g.s.Bundles()...); b != nil && g.oneIn(3) {
			args.Image = sup.Image(b.Digest)
		} else if name := oneOf(g, scenarioSecrets...); g.s.Secret(name) != nil || g.oneIn(20) {
			args.PullSecret = name
		}
		if g.oneIn(2) {
			args.Volumes = []string{"/srv/data:/data:ro"}
		}
		if g.oneIn(2) {
			c.Port, args.ContainerPort = 8000, 80
		} else if g.s.version >= 9 && args.PullSecret != "" {
			args.ArgSecrets, args.PullSecret = map[string]string{"PASSWORD": args.PullSecret}, ""
		}
		if g.s.has(feature.ContainerOptions) && g.oneIn(2) {
			args.Init, args.ShmSize, args.Hostname, args.TTY, args.Tmpfs = new(g.oneIn(2)), 1<<20, "db", true, []string{"/tmp:size=1m"}
			if g.s.has(feature.OneOffCommands) { // the same version has these fields
				args.ReadOnly, args.NoNewPrivileges = true, true
			}
			args.Liveness, args.Ready = &sup.Liveness{Healthcheck: true}, &sup.Ready{Healthcheck: true}
		}
		if g.s.has(feature.CommandDefaults) && g.oneIn(4) {
			args.MountsOnly, args.Log, args.AccountOf = true, sup.LogNone, "shop"
		}
		if g.s.has(feature.Attach) && !args.TTY && !args.StdinOpen && g.oneIn(4) {
			args.Attach = sup.AttachOptional
			if g.s.has(feature.OneOffCommands) && args.ContainerPort == 0 {
				args.Attach, args.Terminal, args.Replaces, args.Args = sup.AttachRequired, "80x24", "CMD", []string{"sh"}
			}
		}
		c.Behavior, c.Args = sup.ExecBehavior, sup.Args(args)
	}},
	invariant: imagesAreInUse,
})

// imagesAreInUse checks that no node would remove the image of a child that it may have to start. The
// invariants of bundles and secrets cover uploaded images and pull secrets.
func imagesAreInUse(g *scenario, _ Entry) func(Applied) {
	return func(Applied) {
		if g.s.index%8 != 0 { // Not judged, for speed.
			return
		}
		uses := g.s.ImageUses()
		for _, c := range g.slots(anyChild) {
			if c.IsSupervisor() || g.s.Supervisor(c.Key.Supervisor).Status == sup.StatusStopped {
				continue // no node has to start a sub-supervisor, or a child of a stopped supervisor (S13)
			}
			for _, image := range c.Spec.Images() {
				if uses[image] == nil || len(uses[image].Users) == 0 {
					g.Fatalf("%s needs %s, which has no users", c.Key, image.Image.Short())
				}
			}
		}
	}
}
