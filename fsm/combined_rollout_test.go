package fsm

import (
	"encoding/json"
	"slices"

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
			if g.s.version >= 3 {
				s.Selector = sup.SpreadReplicas
			}
		},
	},
	actions: []action{
		onChild(3, anyChild, func(g *scenario, c *Child) *Command {
			return g.request(Command{RollingRestart: &RollingRestart{
				Supervisor: c.Key.Supervisor, Set: oneOf(g, "", c.Spec.ReplicaOf), Healthy: oneOf[sup.Duration](g, 0, 1e9),
			}})
		}),
		onChild(2, anyChild, func(g *scenario, c *Child) *Command {
			queued := oneOf(g, subset(g, g.s.Supervisor(c.Key.Supervisor).Queue)...)
			return g.request(Command{CancelRollout: &CancelRollout{Supervisor: c.Key.Supervisor, Request: queued.Key}})
		}),
		onChild(3, placedChild, func(g *scenario, c *Child) *Command {
			return &Command{Move: &Move{Key: c.Key, Inc: c.Inc, Force: g.oneIn(8), Unfit: g.oneIn(8)}}
		}),
	},
	progress:  finishJob,
	invariant: turnsWithinLimit,
})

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

// turnsWithinLimit checks that an entry which gives a running replica a turn leaves the set with
// no more turns than any manifest allows (S51).
func turnsWithinLimit(g *scenario, e Entry) func(Applied) {
	// Shutdown deadlines and the pending stop of a replica that reconnects are exempt
	// (live-change.md, Order and availability). Not judged: an entry with several commands.
	exempt := func(c Command) bool { return c.Move != nil && c.Move.Force || c.Register != nil }
	if len(e.Commands) > 1 || slices.ContainsFunc(e.Commands, exempt) {
		return nil
	}
	idle := g.slots(func(c *Child) bool { return c.Spec.ReplicaOf != "" && c.Turn == nil && g.s.available(c, 0) })
	urgent, hadTurn := keySet{}, keySet{}
	policies := g.policiesOf(idle)
	for _, c := range g.slots(func(c *Child) bool { return c.Turn != nil }) {
		hadTurn[c.Key] = true
	}
	for _, c := range g.slots(func(c *Child) bool { return c.inStep(stepQueued) && c.Turn == nil && c.Phase != Running }) {
		urgent[c.Key] = c.Step.Urgent || c.isDown()
	}
	return func(Applied) {
		for _, was := range idle {
			c := g.s.Child(was.Key)
			if c == nil || c.Turn == nil || c.Phase != Stopping || c.Disconnected() ||
				g.s.Supervisor(c.Key.Supervisor).Spec.Strategy.InOrder() {
				continue // only running replicas under one_for_one are limited (live-change.md, Order and availability)
			}
			if c.Step != nil && c.Step.Urgent && g.s.Supervisor(c.Key.Supervisor).Rollout.ID == g.s.index {
				continue // an earlier request had stopped it when the rollout began (S53)
			}
			if slices.ContainsFunc(e.Commands, func(x Command) bool { return stopsWithoutTurn(x, c) }) {
				continue
			}
			limit := max(c.Spec.Update.Parallel(0), policies[c.Key].Parallel(0))
			if c.Step != nil {
				limit = max(limit, c.Step.Update.Parallel(0))
			}
			holders := g.slots(func(x *Child) bool {
				return x.Key.Supervisor == c.Key.Supervisor && x.Turn != nil && x.Turn.Set == c.Turn.Set && !x.Turn.Suspended
			})
			moves := func(x Command) bool { return x.Move != nil && x.Move.Key == c.Key }
			if slices.ContainsFunc(e.Commands, moves) { // failing replicas may exceed the limit afterwards (S53)
				holders = slices.DeleteFunc(holders, func(x *Child) bool { return urgent[x.Key] })
			}
			// An unready replica is offered a turn among the failing ones, which may exceed the limit (S53,
			// and health.md, Readiness after the start).
			if was.Unready() || c.Readiness != nil && c.Readiness.Unready != "" {
				holders = slices.DeleteFunc(holders, func(x *Child) bool {
					return x.Order > c.Order && !hadTurn[x.Key] && x.Step != nil && (x.Step.Urgent || urgent[x.Key])
				})
			}
			if c.Turn.Set != "" && len(holders) > limit {
				g.Fatalf("%s was stopped although its set has %d turns and a limit of %d", c.Key, len(holders), limit)
			}
		}
	}
}

// policiesOf returns the update policies that pace the children now. A rollout that halts drops its
// steps and their policies, possibly in the same entry that gave a child its turn.
func (g *scenario) policiesOf(children []*Child) map[sup.Key]*sup.Update {
	policies := map[sup.Key]*sup.Update{}
	for _, c := range children {
		policies[c.Key] = g.s.supervisors.Get(c.Key.Supervisor).updatePolicy(c)
	}
	return policies
}

// stopsWithoutTurn reports whether x stops c regardless of max_parallel (live-change.md, Order and availability).
// The rollout may then give c a turn, which disrupts nothing further.
func stopsWithoutTurn(x Command, c *Child) bool {
	return x.RestartChild != nil && x.RestartChild.Key == c.Key || x.Leave != nil && !x.Leave.Paced && x.Leave.Node == c.Node
}
