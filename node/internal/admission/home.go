package admission

import (
	"cmp"
	"context"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// chooseHome gives a new app with a volume and no selector the least loaded node as its home, where local_first
// places its volumes and single children. A volume never moves by itself, so the node that receives the requests
// would otherwise collect every database. An app with Go actors keeps that node.
func (r *candidate) chooseHome(ctx context.Context) *sup.Problem {
	if !r.Spec.LacksSelector || !r.isWritten() {
		return nil
	}
	spec := *r.Spec
	spec.LacksSelector = false
	r.setSpec(spec)
	all := declarations(r.Spec)
	hasActors := slices.ContainsFunc(all, func(d declaration) bool { return d.spec.Behavior != sup.ExecBehavior })
	if r.Kind != fsm.IntentCreate || r.Once || r.mode == Drift || hasActors {
		return nil
	}
	followers := slices.DeleteFunc(slices.Clone(all), func(d declaration) bool {
		return d.selector.Kind != sup.SelectLocalFirst || d.spec.PerNode
	})
	if !slices.ContainsFunc(followers, func(d declaration) bool { return d.spec.HasNamedVolume() && !d.hasSelector }) {
		return nil
	}
	home := cmp.Or(r.nodeWithVolumes(), r.leastLoadedFor(ctx, followers), r.requestedHome())
	if c := r.Command; c.StartSupervisor != nil { // setSpec has copied it
		c.StartSupervisor.Home = home
	} else {
		c.ApplyManifest.Home = home
	}
	return nil
}

// nodeWithVolumes returns the node of the first of the request's volumes that exists already, or "".
func (r *candidate) nodeWithVolumes() (node sup.NodeName) {
	r.View(func(s *fsm.State) {
		for _, u := range fsm.VolumeUsersOf(r.Spec) {
			for _, volume := range u.Volumes {
				node = cmp.Or(node, s.Volume(volume).Node)
			}
		}
	})
	return node
}

// leastLoadedFor returns the node with the fewest children that can start all the workers, or "". Among equals, it
// prefers the node that has received the request.
func (r *candidate) leastLoadedFor(ctx context.Context, workers []declaration) sup.NodeName {
	var trials []fsm.Start
	workers = workers[:min(len(workers), maxFollowers)]
	for _, d := range workers {
		trials = append(trials, r.trialStarts(d, "")...)
	}
	fits := map[sup.NodeName]int{}
	var nodes []sup.NodeName
	for i, unfit := range r.Nodes.Unfit(ctx, trials) {
		node := trials[i].Nodes[0].Name
		if !unfit {
			fits[node]++
		}
		if !unfit && fits[node] == len(workers) {
			nodes = append(nodes, node)
		}
	}
	if len(nodes) == 0 {
		return ""
	}
	if i := slices.Index(nodes, r.requestedHome()); i > 0 { // MinFunc returns the first of equals
		nodes = slices.Insert(nodes, 0, nodes[i])
	}
	var least sup.NodeName
	r.View(func(s *fsm.State) {
		least = slices.MinFunc(nodes, func(a, b sup.NodeName) int { return s.CountOn(a) - s.CountOn(b) })
	})
	return least
}

// maxFollowers bounds the workers that each node is asked about.
const maxFollowers = 32
