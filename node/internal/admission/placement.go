package admission

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// keepSelectors leaves a deployed set on local_first, because its replicas may rely on being together. A single
// child that gets a count becomes a new set.
func (r *candidate) keepSelectors(context.Context) *sup.Problem {
	staysLocal := func(d declaration) bool {
		if d.spec.Implied == nil || !d.spec.Implied.Spread {
			return false
		}
		was, isDeployed := r.deployed()[d.key]
		return isDeployed && was.isSet() && !was.spec.PerNode && was.selector.Kind == sup.SelectLocalFirst
	}
	if !r.isWritten() || !slices.ContainsFunc(declarations(r.Spec), staysLocal) {
		return nil
	}
	spec := r.Spec.Clone()
	for _, d := range declarations(&spec) {
		if staysLocal(d) {
			d.spec.Imply(func(i *sup.Implied) { i.Spread = false })
		}
	}
	r.setSpec(spec)
	return nil
}

// isSet reports whether a worker has copies or a count, which may be 0 or 1.
func (d declaration) isSet() bool {
	return d.replicated || d.spec.ReplicaOf != "" || d.spec.Count != nil
}

// couldLeaveData reports whether a worker writes to a host path, and nothing ties it to one node.
func (d declaration) couldLeaveData() bool {
	return len(d.spec.HostData()) > 0 && !d.selector.Pinned() && !d.spec.PerNode && !d.spec.HasNamedVolume()
}

// placeWriters keeps each container that writes to a host path on one node, or refuses it. The services of a
// Compose project share a volume for that purpose, unless they have accepted that they move.
func (r *candidate) placeWriters(ctx context.Context) *sup.Problem {
	if !r.isWritten() || r.isEarlierProject || !slices.ContainsFunc(declarations(r.Spec), declaration.couldLeaveData) {
		return nil
	}
	spec := r.Spec.Clone()
	all := declarations(&spec)
	for i, d := range all {
		if !d.couldLeaveData() || r.hasAcceptedMoves(d) {
			continue
		}
		node, p := r.nodeOfWriter(ctx, d, all)
		if p != nil {
			return p
		}
		d.spec.Imply(func(i *sup.Implied) { i.Node = node })
		all[i].selector = *sup.OnNode(node)
	}
	r.setSpec(spec)
	return nil
}

// hasAcceptedMoves reports whether a writer is a deployed service for which release 0.13 has stored no shared_paths.
func (r *candidate) hasAcceptedMoves(d declaration) bool {
	was, isDeployed := r.deployed()[d.key]
	return r.Spec.Compose && isDeployed && was.couldLeaveData() && slices.Equal(was.spec.HostData(), d.spec.HostData())
}

// nodeOfWriter returns the node that has, or is to get, the data of d. all has the workers of the request.
func (r *candidate) nodeOfWriter(ctx context.Context, d declaration, all []declaration) (sup.NodeName, *sup.Problem) {
	was, isDeployed := r.deployed()[d.key]
	var records bool
	var current sup.NodeName
	r.View(func(s *fsm.State) {
		records = feature.CommandDefaults.In(s.Version())
		if isDeployed {
			current = nodeOf(s, was)
		}
	})
	hasWritten := isDeployed && writesToAny(was, d.spec.HostData())
	switch {
	case d.replicated || r.Made:
		return "", refuseWriter(d, current, "its copies can run on several nodes")
	case hasWritten && (was.selector.Pinned() || was.spec.HasNamedVolume()) && current != "" && records:
		return current, nil
	case hasWritten, // it may rely on moving, as with NFS
		!records && d.spec.Restart != sup.Temporary: // the cluster could not store its node
		return "", refuseWriter(d, current, "it can move to another node")
	}
	if node := r.nodeWithData(d, all); node != "" {
		return node, nil
	}
	if node := r.chooseNode(ctx, d, current); node != "" {
		return node, nil
	}
	return "", refuseWriter(d, "", "no node can take it now")
}

func refuseWriter(d declaration, node sup.NodeName, why string) *sup.Problem {
	paths := d.spec.HostData()
	return refuse(d.key, fmt.Sprintf("%s writes to the host path %.200s, but %s; to keep it with its data, add `selector: {node: %s}`, "+
		"or if every node has the same files there, as with NFS, add `shared_paths: [%.1000s]`",
		d, paths[0], why, cmp.Or(node, "NODE"), strings.Join(slices.Concat(d.spec.SharedPaths, paths), ", ")))
}

// writesToAny reports whether a worker writes to a host path that is one of paths, or above or below one.
func writesToAny(d declaration, paths []string) bool {
	return slices.ContainsFunc(d.spec.Mounts(), func(m sup.Mount) bool {
		return m.HostPath != "" && !m.ReadOnly && overlapsAny(m.HostPath, paths)
	})
}

// overlapsAny reports whether a path is one of paths, or above or below one.
func overlapsAny(path string, paths []string) bool {
	own := strings.TrimSuffix(path, "/") + "/"
	return slices.ContainsFunc(paths, func(other string) bool {
		other = strings.TrimSuffix(other, "/") + "/"
		return strings.HasPrefix(own, other) || strings.HasPrefix(other, own)
	})
}

// nodeOf returns the node to which a worker is tied, or else the one on which it has last run, or "".
func nodeOf(s *fsm.State, d declaration) sup.NodeName {
	if d.selector.Pinned() {
		return d.selector.Node
	}
	for _, volume := range fsm.VolumesOf(d.key.Supervisor, d.spec) {
		if node := s.Volume(volume).Node; node != "" {
			return node
		}
	}
	if c := s.Child(sup.Key{Supervisor: d.key.Supervisor, Child: d.spec.ID}); c != nil {
		return cmp.Or(c.Node, c.LastNode)
	}
	return ""
}

// nodeWithData returns the node of another worker in the tree that writes to the same path as d, or "". That
// worker may be d under its former ID.
func (r *candidate) nodeWithData(d declaration, requested []declaration) (node sup.NodeName) {
	deployed := slices.SortedFunc(maps.Values(r.deployed()), compareKeys)
	paths := d.spec.HostData()
	r.View(func(s *fsm.State) {
		for _, other := range slices.Concat(requested, deployed) {
			if node == "" && other.key != d.key && !other.spec.PerNode && writesToAny(other, paths) {
				node = nodeOf(s, other)
			}
		}
	})
	return node
}

// startOf returns the start of a worker as if it were alone in its manifest.
func startOf(s *fsm.State, d declaration) fsm.Start {
	child := *d.spec
	child.ID, child.PerNode = cmp.Or(child.ID, sup.NthChild(1)), false // it may be a template or a set
	alone := sup.Spec{Name: d.key.Supervisor, Selector: &d.selector, Children: []sup.ChildSpec{child}}
	starts := s.Starts(&alone, alone.Creation(), 1)
	if len(starts) == 0 {
		return fsm.Start{}
	}
	return starts[0]
}

// eligibleNodes returns the nodes on which a worker may start.
func (r *candidate) eligibleNodes(d declaration) (nodes []*fsm.Node) {
	r.View(func(s *fsm.State) { nodes = startOf(s, d).Nodes })
	return nodes
}

// trialStarts returns a start of d for each eligible node that has room for it, or is current.
func (r *candidate) trialStarts(d declaration, current sup.NodeName) (trials []fsm.Start) {
	r.View(func(s *fsm.State) {
		start := startOf(s, d)
		for _, n := range start.Nodes {
			if n.Name == current || s.NoRoom(&fsm.Child{Key: start.Key, Spec: d.spec}, n.Name, new(fsm.Planned)) == "" {
				trial := start
				trial.Nodes = []*fsm.Node{n}
				trials = append(trials, trial)
			}
		}
	})
	return trials
}

// chooseNode applies the selector of d to the nodes that have its host paths. current is preferred, if set.
func (r *candidate) chooseNode(ctx context.Context, d declaration, current sup.NodeName) sup.NodeName {
	trials := r.trialStarts(d, current)
	var eligible []sup.Candidate
	var home sup.NodeName
	r.View(func(s *fsm.State) {
		home = cmp.Or(r.requestedHome(), s.Home(fsm.TopLevel(d.key.Supervisor)))
		for _, trial := range trials {
			eligible = append(eligible, sup.Candidate{Name: trial.Nodes[0].Name, Children: s.CountOn(trial.Nodes[0].Name)})
		}
	})
	if len(eligible) == 0 {
		if r.Once { // its nodes may not have joined yet
			return home
		}
		return ""
	}
	var fit []sup.Candidate
	for i, unfit := range r.Nodes.Unfit(ctx, trials) {
		if !unfit {
			fit = append(fit, eligible[i])
		}
	}
	if len(fit) == 0 { // checkCommands gives the reason
		fit = eligible
	}
	if slices.ContainsFunc(fit, func(c sup.Candidate) bool { return c.Name == current }) {
		return current
	}
	node, _ := sup.Choose(d.selector, fit, home, "", 0)
	return cmp.Or(node, fit[0].Name)
}

// requestedHome returns the node through which a new supervisor is started, or "".
func (r *candidate) requestedHome() sup.NodeName {
	switch c := r.Command; {
	case r.Kind != fsm.IntentCreate:
		return ""
	case c.StartSupervisor != nil:
		return c.StartSupervisor.Home
	default:
		return c.ApplyManifest.Home
	}
}
