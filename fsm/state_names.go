package fsm

import (
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Clients can register and release global names at any time (S43), so the names that a child holds can
// differ from those in its stored spec. These functions return specs with the current names.

// specWithNames returns a child's spec with its current names, and those of its descendants.
func (s *State) specWithNames(c *Child) *sup.ChildSpec {
	latest := c.LatestSpec()
	if s.names.Len() == 0 && len(latest.Names) == 0 && latest.Supervisor == nil { // the common case needs no copy
		return latest
	}
	spec := *latest
	spec.Names, spec.Supervisor = s.names.Of(c.Key), s.namedSubtree(c.Key, latest)
	return &spec
}

// namedSubtree returns spec.Supervisor of child k, or a copy if names in it have changed. It skips
// replicas, because a manifest cannot give them names.
func (s *State) namedSubtree(k sup.Key, spec *sup.ChildSpec) *sup.Spec {
	named := spec.Supervisor
	if named == nil || spec.ReplicaOf != "" || !s.has(feature.NestedNames) {
		return named
	}
	n := k.Supervisor.Sub(k.Child)
	for i := range spec.Supervisor.Children {
		c := &spec.Supervisor.Children[i]
		k := sup.Key{Supervisor: n, Child: c.ID}
		names, subtree := s.namesToDeclare(k, c), s.namedSubtree(k, c)
		if slices.Equal(names, c.Names) && subtree == c.Supervisor {
			continue
		}
		if named == spec.Supervisor { // copy the spec at its first change
			named = new(*named)
			named.Children = slices.Clone(named.Children)
		}
		named.Children[i].Names, named.Children[i].Supervisor = names, subtree
	}
	return named
}

// namesToDeclare returns the names of the nested child k. If it has exited or was terminated, they are
// the names that it gets when its subtree restarts.
func (s *State) namesToDeclare(k sup.Key, spec *sup.ChildSpec) (names []string) {
	if spec.Supervisor != nil || spec.ReplicaOf != "" || spec.PerNode {
		return spec.Names
	}
	if held := s.names.Of(k); len(held) > 0 || s.Child(k) != nil {
		return held
	}
	for _, name := range spec.Names {
		if _, taken := s.names.Holder(name); !taken {
			names = append(names, name)
		}
	}
	return names
}

// asCompared returns the spec of c that an apply compares with a manifest. subtree is the nested spec that
// this manifest gives c, or nil for a worker. A subtree is unchanged with either its current or its
// declared names, so that renaming a child makes neither an export nor the previous manifest restart it.
func (s *State) asCompared(c *Child, subtree *sup.Spec) *sup.ChildSpec {
	named := s.specWithNames(c)
	if declared := c.LatestSpec(); named.Supervisor != declared.Supervisor &&
		subtree != nil && len(declared.Supervisor.Diff(*subtree)) == 0 {
		return declared
	}
	return named
}
