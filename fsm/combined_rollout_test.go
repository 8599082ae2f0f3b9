package fsm

import (
	"encoding/json"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	childOptions: []func(*scenario, *sup.ChildSpec){
		func(g *scenario, c *sup.ChildSpec) {
			c.Count, c.Update = new(2+g.rng.IntN(3)), &sup.Update{
				MaxParallel: oneOf(g, nil, new(1), new(2)), MinHealthyTime: oneOf[sup.Duration](g, 0, 1e9, 5e9),
			}
			if g.s.version >= 6 {
				c.Update.Monitor = oneOf(g, nil, new(sup.Duration(0)), new(sup.Duration(3e9)))
			}
		},
		func(g *scenario, c *sup.ChildSpec) { c.Count, c.MaxPerNode = new(2), oneOf(g, 1, 2) },
		func(g *scenario, c *sup.ChildSpec) { c.Port = oneOf(g, 80, 90) },
		func(_ *scenario, c *sup.ChildSpec) {
			c.Behavior, c.Restart = sup.ExecBehavior, sup.Transient
			c.Args = []json.RawMessage{json.RawMessage(`{"command":"job","ready":{"exit":true}}`)}
		},
	},
	specOptions: []func(*scenario, *sup.Spec){
		func(g *scenario, s *sup.Spec) {
			for i := 1; i < len(s.Children); i++ {
				s.Children[i].After = subset(g, []sup.ChildID{s.Children[0].ID, s.Children[i-1].ID})
			}
		},
		func(g *scenario, s *sup.Spec) {
			if s.Name != "" && g.s.has(feature.RecordedFailures) {
				s.ImageOverrides = []sup.ImageOverride{{Written: "shop:1", Image: "shop:2"}}
			}
		},
		func(g *scenario, s *sup.Spec) {
			if g.s.version >= 3 {
				s.Selector = sup.SpreadReplicas
			}
		},
	},
	actions: []action{
		{3, (*scenario).reshapeApp},
		onChild(3, anyChild, func(g *scenario, c *Child) *Command {
			return g.request(Command{RollingRestart: &RollingRestart{
				Supervisor: c.Key.Supervisor, Set: oneOf(g, "", c.Spec.ReplicaOf), Healthy: oneOf[sup.Duration](g, 0, 1e9),
			}})
		}),
		onChild(2, anyChild, func(g *scenario, c *Child) *Command {
			queued := oneOf(g, subset(g, g.s.Supervisor(c.Key.Supervisor).Queue)...)
			cancel := &CancelRollout{Supervisor: c.Key.Supervisor, Request: queued.Key}
			if r := g.s.Supervisor(c.Key.Supervisor).Rollout; r != nil && queued.Key == "" && g.s.has(feature.RecordedFailures) {
				cancel.Rollout = oneOf(g, 0, r.ID, r.ID-1)
			}
			return g.request(Command{CancelRollout: cancel})
		}),
		onChild(3, placedChild, func(g *scenario, c *Child) *Command {
			return &Command{Move: &Move{Key: c.Key, Inc: c.Inc, Force: g.oneIn(8), Unfit: g.oneIn(8)}}
		}),
	},
	progress: finishJob,
})

// reshapeApp adds a child in the same apply in which another gets a new ID or count.
func (g *scenario) reshapeApp() *Command {
	next := g.file.Clone()
	if s, c := g.position(&next); c != nil && c.ID != "" {
		c.ID, c.Count = oneOf(g, c.ID, oneOf(g, scenarioIDs...)), oneOf(g, nil, new(2), new(3))
		s.Children = slices.Insert(s.Children, g.rng.IntN(len(s.Children)+1), g.worker(oneOf(g, scenarioIDs...)))
		if len(next.WithDefaults().Validate()) == 0 {
			g.file = next
		}
	}
	return g.applyApp()
}

// finishJob lets a running job exit. A significant job shuts its supervisor down, which a parent may
// restart forever (S38); an operator eventually terminates such a subtree.
func finishJob(g *scenario) *Command {
	const maxShutdowns = 30
	jobs := g.slots(func(c *Child) bool { return g.s.available(c, 0) && c.Spec.IsJob() })
	if len(jobs) == 0 {
		return nil
	}
	c := jobs[0]
	rec := g.s.Supervisor(c.Key.Supervisor)
	if subtree, nested := rec.Name.Parent(); nested && c.Spec.Significant && rec.Spec.AutoShutdown.Stops(false) {
		if g.jobShutdowns++; g.jobShutdowns%maxShutdowns == 0 {
			return g.request(Command{TerminateChild: &TerminateChild{Key: subtree}})
		}
	}
	return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Reason: sup.ExitNormal}}
}
