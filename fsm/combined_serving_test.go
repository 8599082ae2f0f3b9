package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{
	actions: []action{
		onChild(3, isReplica, func(g *scenario, c *Child) *Command {
			apply, p := resolveScale(g.s, &Scale{Set: replicaSet(c), Count: g.rng.IntN(4), Force: g.s.has(feature.LastReplica) && g.oneIn(6)})
			if p != nil {
				return nil
			}
			return g.request(Command{ApplyManifest: apply})
		}),
	},
	invariant: lastReplicaServes,
})

func isReplica(c *Child) bool { return c.Spec.ReplicaOf != "" && !c.Spec.PerNode }

func replicaSet(c *Child) sup.Key {
	return sup.Key{Supervisor: c.Key.Supervisor, Child: c.Spec.ReplicaOf}
}

// resolveScale does what the leader does with a request to scale.
func resolveScale(s *State, scale *Scale) (*ApplyManifest, *sup.Problem) {
	apply, p := s.ScaleBase(scale)
	if p == nil {
		apply.Spec, p = scale.Resize(apply.Spec, s.LastRevision(apply.Spec.Name))
	}
	return apply, p
}

// unresponsiveNodes returns the nodes that the leader has not heard from at the next entry.
func (g *scenario) unresponsiveNodes() *Unresponsive {
	if !g.s.has(feature.LastReplica) {
		return nil
	}
	return []*Unresponsive{{Nodes: scenarioNodes[:1]}, {Nodes: scenarioNodes[1:]}, {All: true}, 10: nil}[g.s.index%11]
}

// scaledSets returns the sets that are being scaled, or may be during e.
func (g *scenario) scaledSets(e Entry) (sets []sup.Key) {
	add := func(apply *ApplyManifest) {
		if apply != nil && apply.Scaled != nil {
			sets = append(sets, *apply.Scaled)
		}
	}
	rec := g.s.Supervisor(appName)
	if rec.Op != nil {
		add(&ApplyManifest{Scaled: rec.Op.Scaled})
	}
	for _, q := range rec.Queue {
		add(q.ApplyManifest)
	}
	for _, c := range e.Commands {
		add(c.ApplyManifest)
	}
	return sets
}

// isPlannedStop reports whether the incarnation was is now being stopped for its turn in a rollout or a move.
func isPlannedStop(was, now *Child) bool {
	if now == nil || now.Inc != was.Inc || now.Phase != Stopping {
		return false
	}
	return now.Turn != nil && slices.Contains([]Why{whyChange, whyRestart, WhyMove}, now.Why)
}

// lastReplicaServes checks that no rollout, cancellation, scaling or move leaves a set without a
// replica that serves, whatever keeps the others from serving (S52).
func lastReplicaServes(g *scenario, e Entry) func(Applied) {
	// Not judged: a second command may be a fault that follows the stop.
	if !g.s.has(feature.LastReplica) || len(e.Commands) > 1 {
		return nil
	}
	serving := g.slots(func(c *Child) bool {
		turnsUnready := slices.ContainsFunc(e.Commands, func(x Command) bool { // it stops serving before it is stopped
			return x.Report != nil && x.Report.Key == c.Key && x.Report.Kind == ReportReadiness && x.Report.Detail != ""
		})
		// Only ready replicas serve, which excludes jobs (live-change.md, The last replica that serves).
		return isReplica(c) && g.s.serves(c) && !c.Spec.IsJob() && c.Schedule == nil && !turnsUnready
	})
	// S52 covers neither manual stops and restarts of one child, nor the deadline of a node's shutdown
	// (live-change.md, The last replica that serves).
	requested, alone, policies := keySet{}, keySet{}, g.policiesOf(serving)
	for _, c := range serving {
		alone[c.Key] = len(g.s.Replicas(replicaSet(c))) == 1
		restarts := func(q Queued) bool {
			return q.RestartChild != nil && q.RestartChild.Key == c.Key || q.StopChild != nil && q.StopChild.Key == c.Key
		}
		requested[c.Key] = slices.ContainsFunc(g.s.Supervisor(c.Key.Supervisor).Queue, restarts) ||
			slices.ContainsFunc(e.Commands, func(x Command) bool { return stopsWithoutTurn(x, c) || x.Move != nil && x.Move.Force })
	}
	pending := keySet{} // the entry may place them after its command
	for _, c := range g.slots(g.s.lacksNode) {
		pending[c.Key] = true
	}
	return func(Applied) {
		for _, was := range serving {
			c, sv := g.s.Child(was.Key), g.s.supervisors.Get(was.Key.Supervisor)
			if !isPlannedStop(was, c) || requested[c.Key] {
				continue
			}
			// S52 does not apply to groups, to --force, or to a replica that cannot be reached and so does
			// not serve (live-change.md, The last replica that serves).
			forced := c.inStep(stepActive) && sv.record.Rollout.Force
			if sv.record.Spec.Strategy.InOrder() || forced || c.Disconnected() {
				continue
			}
			set := append(g.s.Replicas(replicaSet(c)), g.slots(func(x *Child) bool { // and their heirs, if the set is renamed
				return x.Key.Supervisor == c.Key.Supervisor && isReplica(x) && x.Step != nil && x.Step.Heir == x.Key.Child &&
					x.Step.Previous != nil && x.Step.Previous.Old.ReplicaOf == c.Spec.ReplicaOf && sv.nextSpec(replicaID(c.Spec.ReplicaOf, 1)) == nil
			})...)
			standsIn := func(x *Child) bool { return g.s.serves(x) && (x.Node == c.Node || !e.Unresponsive.has(x.Node)) }
			// Not judged: a sibling may have served at the stop, before a request of the same entry stopped it too.
			if slices.ContainsFunc(set, standsIn) || slices.ContainsFunc(set, func(x *Child) bool { return requested[x.Key] }) {
				continue
			}
			// A set that shrinks needs only a remaining replica to serve (live-change.md, The last replica that serves).
			// Not judged: the order of the two stops, if this entry also began to replace that replica.
			replacedNext := func(x *Child) bool {
				return !sv.scalesDown(x) && x.inStep(stepActive) && (x.Node == c.Node || !e.Unresponsive.has(x.Node)) &&
					slices.ContainsFunc(serving, func(before *Child) bool { return before.Key == x.Key && isPlannedStop(before, x) })
			}
			if sv.scalesDown(c) && slices.ContainsFunc(set, replacedNext) {
				continue
			}
			// A node that shuts down waits for no sibling that is stopped or has no node, a set that shrinks
			// counts only the replicas that remain, and passive siblings delay nothing
			// (live-change.md, The last replica that serves).
			leaving := c.Why == WhyMove && g.s.Node(c.Node).Leaving()
			siblings := slices.DeleteFunc(slices.Clone(set), func(x *Child) bool {
				removed := sv.inRollingUpdate() && sv.record.Op.Next != nil && sv.nextSpec(x.Key.Child) == nil &&
					(x.Step == nil || x.Step.Heir == "" || sv.nextSpec(replicaID(x.Spec.ReplicaOf, 1)) != nil)
				// A set that becomes per-node is scaled to zero, even if a cancelled apply has left members
				// behind (live-change.md, The last replica that serves).
				converted := x.Spec.PerNode && sv.scalesDown(c)
				// The set was a set of one at the stop if this entry then made x the heir of an unrelated child
				// (live-change.md, The last replica that serves).
				joined := alone[c.Key] && x.Spec.ReplicaOf == c.Spec.ReplicaOf && x.Swap != nil && x.Swap.Heir == x.Key.Child &&
					x.Swap.Old.ReplicaOf != c.Spec.ReplicaOf
				return x == c || removed || converted || joined || x.passive() || leaving && (x.isDown() || g.s.lacksNode(x) || pending[x.Key])
			})
			limit := max(c.Spec.Update.Parallel(len(set)), was.Spec.Update.Parallel(len(set)), policies[c.Key].Parallel(len(set)))
			if c.Step != nil {
				limit = max(limit, c.Step.Update.Parallel(len(set)))
			}
			// A set of one and a max_parallel of at least count are exempt (live-change.md, The last replica that serves).
			if len(siblings) > 0 && (limit < len(set) || sv.scalesDown(c)) {
				g.Fatalf("%s was the last replica that served, and was stopped; its sibling is %s", c.Key, compact(siblings[0]))
			}
		}
	}
}
