package fsm

import (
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
