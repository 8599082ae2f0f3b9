package fsm

import (
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Command returns the request for c. Its etag never matches, so it has no effect unless resolved.
func (c Scale) Command() Command {
	return Command{ApplyManifest: &ApplyManifest{Spec: sup.Spec{Name: topLevel(c.Set.Supervisor)}, IfMatch: "unresolved", Scale: &c}}
}

// ScaleBase returns the current manifest that c modifies, conditional on its etag.
func (s *State) ScaleBase(c *Scale) (*ApplyManifest, *sup.Problem) {
	top := topLevel(c.Set.Supervisor)
	for _, n := range []sup.Name{top, c.Set.Supervisor} {
		switch rec := s.Supervisor(n); {
		case rec == nil:
			return nil, s.supervisorNotFound(n)
		case rec.stopping() || rec.Status == sup.StatusStopped:
			return nil, s.supervisorStopped(rec)
		case rec.rolling() || rec.starting():
			return nil, c.conflict("a rollout is in progress; wait for it with `supnode wait %s`, or cancel it", n)
		}
	}
	// The apply makes each subtree on the path match its declaration.
	for _, sub := s.parent(c.Set.Supervisor); sub != nil; _, sub = s.parent(sub.Key.Supervisor) {
		sv := s.subtree(sub)
		declared := keySet{}.add(sv.record.Name, sub.Spec.Supervisor)
		for child := range sv.children.All() {
			if !declared[child.Key] && !sv.record.simple() {
				return nil, c.conflict("that would remove %s, which is not in the manifest; declare or terminate it first", child.Key)
			}
		}
	}
	if p := s.checkScaleDown(c); p != nil {
		return nil, p
	}
	apply := &ApplyManifest{Spec: s.currentSpec(s.supervisors.Get(top)), Home: s.Home(top), IfMatch: s.ETag(top), Force: c.Force}
	if s.has(feature.PartialApplies) {
		apply.Scaled = new(c.Set)
	}
	return apply, nil
}

// checkScaleDown refuses a scale whose rollout would fail at once, because it would keep only
// replicas that do not serve.
func (s *State) checkScaleDown(c *Scale) *sup.Problem {
	sv, replicas := s.supervisors.Get(c.Set.Supervisor), s.Replicas(c.Set)
	removed := func(r *Child) bool { return replicaNumber(r.Spec) > c.Count }
	i := slices.IndexFunc(replicas, func(r *Child) bool { return removed(r) && s.serves(r) })
	if c.Force || i < 0 || !sv.pacesMoves(replicas[i]) {
		return nil
	}
	last := replicas[i]
	sibling := s.bestReplica(last, last.Spec.Update, nil, slices.Values(slices.DeleteFunc(replicas, removed)))
	if sibling == nil || !s.needsOperator(sibling) {
		return nil
	}
	return c.conflict("%s", s.lastReplicaProblem(last, sibling).Detail)
}

func (c *Scale) conflict(format string, args ...any) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeConflict, Supervisor: c.Set.Supervisor,
		Detail: fmt.Sprintf("cannot scale %s: %s", c.Set, fmt.Sprintf(format, args...)),
	}
}

// Edit returns the prepared manifest current with the new count.
func (c *Scale) Edit(current sup.Spec) (sup.Spec, *sup.Problem) { return c.Resize(current, nil) }

// Resize is like Edit. If the replicas differ, each keeps its spec, and new ones get the one that
// Uniform chooses.
func (c *Scale) Resize(current sup.Spec, last *sup.Spec) (sup.Spec, *sup.Problem) {
	m, err := Uniform(current, last).Collapsed()
	if err != nil {
		return m, c.conflict("%s", err)
	}
	path := strings.Split(c.Set.String(), "/")[1:]
	set := &sup.ChildSpec{Supervisor: &m}
	for _, id := range path {
		i := -1
		if set.Supervisor != nil {
			i = slices.IndexFunc(set.Supervisor.Children, func(c sup.ChildSpec) bool { return string(c.ID) == id })
		}
		if i < 0 {
			return m, &sup.Problem{
				Code: sup.CodeChildNotFound, Supervisor: c.Set.Supervisor, Child: c.Set.Child,
				Detail: fmt.Sprintf("the manifest of %q has no replica set %s; declare it with count and apply the manifest", m.Name, c.Set),
			}
		}
		set = &set.Supervisor.Children[i]
	}
	if set.PerNode {
		return m, c.conflict("it has per_node, so the nodes determine its size")
	}
	if set.Count == nil {
		return m, c.conflict("it is a single child; give it a count in the manifest and apply that")
	}
	set.Count = &c.Count
	m, wrong := m.Prepared()
	if wrong != nil {
		return m, sup.InvalidSpec(wrong)
	}
	return keepExisting(m, &current, path), nil
}

// keepExisting returns the manifest resized with the specs that its children have in current. It
// adds no children except to the set at path, although collapsing fills the gaps in other sets.
func keepExisting(resized sup.Spec, current *sup.Spec, path []string) sup.Spec {
	existing := make(map[sup.ChildID]*sup.ChildSpec, len(current.Children))
	for i := range current.Children {
		existing[current.Children[i].ID] = &current.Children[i]
	}
	children := make([]sup.ChildSpec, 0, len(resized.Children))
	for _, child := range resized.Children {
		switch was := existing[child.ID]; {
		case was == nil && string(child.ReplicaOf) != path[0]:
			continue
		case was == nil:
		case len(path) > 1 && string(child.ID) == path[0]:
			child.Supervisor = new(keepExisting(*child.Supervisor, was.Supervisor, path[1:]))
		default:
			after := child.After // without the dependencies that no longer exist
			child = *was
			child.After = after
		}
		children = append(children, child)
	}
	resized.Children = children
	return resized
}
