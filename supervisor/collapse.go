package supervisor

import (
	"encoding/json"
	"fmt"
	"slices"
)

// EmptySet preserves a child with count 0 in a prepared manifest, so that it can be scaled up.
type EmptySet struct {
	Index int       `cbor:"1,keyasint"` // position in the unexpanded manifest
	Spec  ChildSpec `cbor:"2,keyasint"`
	// Subtree is the unexpanded Spec.Supervisor. It is JSON because CBOR omits counts.
	Subtree json.RawMessage `cbor:"3,keyasint,omitempty" output:"omit"`
}

func newEmptySet(index int, c ChildSpec) EmptySet {
	e := EmptySet{Index: index, Spec: c}
	if e.Spec.Count, e.Spec.Supervisor = nil, nil; c.Supervisor != nil {
		e.Subtree = inJSON(c.Supervisor.Resolved())
	}
	return e
}

// Held returns the decoded Subtree and its location. Package format uses it to check the versions of
// fields that are stored as JSON.
func (e EmptySet) Held() (place string, v any) {
	var subtree Spec
	if json.Unmarshal(e.Subtree, &subtree) != nil {
		return "", nil
	}
	return "supervisor", subtree
}

// Collapsed reverses the expansion done by Prepared: each replica set becomes one child with a
// count. A set's count is its highest replica number. A dependency that follows its dependent moves ahead
// of it, and one that cannot be met is dropped. It fails if the replicas of a set have different specs.
func (s Spec) Collapsed() (Spec, error) {
	var children []ChildSpec
	index := map[ChildID]int{}
	for _, c := range s.Children {
		if c.Supervisor != nil {
			tree, err := c.Supervisor.Collapsed()
			if err != nil {
				return s, fmt.Errorf("%s: %w", c.ID, err)
			}
			c.Supervisor = &tree
		}
		if c.ReplicaOf == "" {
			children = append(children, c)
			continue
		}
		_, n := c.ID.nthOf()
		if c.Port != 0 {
			c.Port -= n - 1
		}
		c.ID, c.ReplicaOf, c.Names = c.ReplicaOf, "", nil
		i, seen := index[c.ID]
		if !seen {
			c.Count, index[c.ID] = &n, len(children)
			children = append(children, c)
			continue
		}
		c.Count = children[i].Count
		if fields := children[i].RestartFields(c); len(fields) > 0 {
			return s, fmt.Errorf("the replicas of %q differ in %s; finish or roll back the rollout first", c.ID, fields[0])
		}
		*c.Count = max(*c.Count, n)
	}
	for _, empty := range s.EmptySets {
		if _, scaled := index[empty.Spec.ID]; scaled {
			continue
		}
		if empty.Spec.Count = new(0); empty.Subtree != nil {
			if err := json.Unmarshal(empty.Subtree, &empty.Spec.Supervisor); err != nil {
				return s, fmt.Errorf("%s: %w", empty.Spec.ID, err)
			}
		}
		children = slices.Insert(children, min(empty.Index, len(children)), empty.Spec)
	}
	children = dependenciesFirst(children)
	earlier := make(map[ChildID]bool, len(children))
	for i, c := range children {
		children[i].After = slices.DeleteFunc(slices.Clone(c.After), func(id ChildID) bool { return !earlier[id] })
		earlier[c.ID] = true
	}
	s.Children, s.EmptySets = children, nil
	return s, nil
}

// dependenciesFirst moves each child ahead of the first one that depends on it. A child is last in the
// start order after it was added again, as happens when an apply fails to rename it.
func dependenciesFirst(children []ChildSpec) []ChildSpec {
	if !slices.ContainsFunc(children, func(c ChildSpec) bool { return len(c.After) > 0 }) {
		return children
	}
	positions := map[ChildID]int{} // of the children that can be dependencies
	for i, c := range slices.Backward(children) {
		if c.Restart != Temporary && c.Schedule == nil && !c.PerNode {
			positions[c.ID] = i
		}
	}
	ordered := make([]ChildSpec, 0, len(children))
	visited := make([]bool, len(children))
	var visit func(int)
	visit = func(i int) {
		if visited[i] {
			return
		}
		visited[i] = true
		for _, id := range children[i].After {
			if j, found := positions[id]; found {
				visit(j)
			}
		}
		ordered = append(ordered, children[i])
	}
	for i := range children {
		visit(i)
	}
	return ordered
}
