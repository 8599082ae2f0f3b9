package fsm

import (
	"fmt"
	"slices"
	"strings"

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
	return &ApplyManifest{Spec: s.currentSpec(s.supervisors.Get(top)), Home: s.Home(top), IfMatch: s.ETag(top)}, nil
}

func (c *Scale) conflict(format string, args ...any) *sup.Problem {
	return &sup.Problem{
		Code: sup.CodeConflict, Supervisor: c.Set.Supervisor,
		Detail: fmt.Sprintf("cannot scale %s: %s", c.Set, fmt.Sprintf(format, args...)),
	}
}

// Edit returns the prepared manifest current with the new count.
func (c *Scale) Edit(current sup.Spec) (sup.Spec, *sup.Problem) {
	m, err := current.Collapsed()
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
	if set.Count == nil {
		return m, c.conflict("it is a single child; give it a count in the manifest and apply that")
	}
	set.Count = &c.Count
	m, wrong := m.Prepared()
	// Collapsing fills the gaps in other sets and drops names given to replicas. Undo both.
	names := make(map[sup.ChildID][]string, len(current.Children))
	for _, child := range current.Children {
		names[child.ID] = child.Names
	}
	children := m.Children[:0]
	for _, child := range m.Children {
		var exists bool
		child.Names, exists = names[child.ID]
		if exists || string(child.ReplicaOf) == path[0] {
			children = append(children, child)
		}
	}
	m.Children = children
	return m, sup.InvalidSpec(wrong)
}
