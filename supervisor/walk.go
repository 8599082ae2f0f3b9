package supervisor

import (
	"bytes"
	"cmp"
	"encoding/json"
	"iter"
	"reflect"
	"slices"
)

// WorkerScope selects the specs that Workers yields. Each scope includes the previous one.
type WorkerScope uint8

// The values of WorkerScope.
const (
	ListedWorkers   WorkerScope = iota // children, at any depth
	DeclaredWorkers                    // also templates, per-node sets and replica sets with count 0
	AllWorkers                         // also the workers under a sub-supervisor with count 0
)

// Workers yields the specs of the workers in the manifest of supervisor n, at any depth, with the
// supervisor and ManifestID of each. The child ID of a template is empty. Workers under a
// sub-supervisor with count 0 have that sub-supervisor's key. s may be nil.
func (s *Spec) Workers(n Name, scope WorkerScope) iter.Seq2[Key, *ChildSpec] {
	return func(yield func(Key, *ChildSpec) bool) { walker{scope: scope}.spec(n, s, yield) }
}

// Workers is like Spec.Workers for a child of supervisor n. A worker yields itself.
func (c *ChildSpec) Workers(n Name, scope WorkerScope) iter.Seq2[Key, *ChildSpec] {
	return func(yield func(Key, *ChildSpec) bool) { walker{scope: scope}.child(n, c, yield) }
}

// A walker visits workers. Its methods return false once visit has returned false.
type walker struct {
	scope WorkerScope
	edits bool // visit modifies specs, so an encoded subtree must be written back
}

func (w walker) spec(n Name, s *Spec, visit func(Key, *ChildSpec) bool) bool {
	if s == nil {
		return true
	}
	for i := range s.Children {
		if !w.child(n, &s.Children[i], visit) {
			return false
		}
	}
	if w.scope == ListedWorkers {
		return true
	}
	for i := range s.EmptySets {
		if !w.emptySet(n, &s.EmptySets[i], visit) {
			return false
		}
	}
	return s.ChildTemplate == nil || w.child(n, s.ChildTemplate, visit)
}

func (w walker) child(n Name, c *ChildSpec, visit func(Key, *ChildSpec) bool) bool {
	if c.Supervisor != nil {
		return w.spec(n.Sub(c.ID), c.Supervisor, visit)
	}
	return visit(Key{Supervisor: n, Child: c.ManifestID()}, c)
}

func (w walker) emptySet(n Name, set *EmptySet, visit func(Key, *ChildSpec) bool) bool {
	if len(set.Subtree) == 0 {
		return w.child(n, &set.Spec, visit)
	}
	var subtree Spec
	if w.scope != AllWorkers || json.Unmarshal(set.Subtree, &subtree) != nil {
		return true
	}
	var before Spec
	if w.edits {
		before = subtree.Clone()
	}
	more := w.spec(n, &subtree, func(_ Key, c *ChildSpec) bool { return visit(Key{Supervisor: n, Child: set.Spec.ID}, c) })
	if w.edits && !reflect.DeepEqual(before, subtree) {
		set.Subtree = inJSON(subtree)
	}
	return more
}

// collect returns what list finds in the commands of a manifest. A command that repeats the previous
// one, as those of replicas do, is skipped.
func collect[T any](s *Spec, list func(commandJSON) []T) (all []T) {
	var previous commandJSON
	for _, c := range s.Workers("", AllWorkers) {
		if command := c.anyCommand(); !bytes.Equal(command, previous) {
			all, previous = append(all, list(command)...), command
		}
	}
	return all
}

// distinct sorts a list in place and removes its duplicates.
func distinct[T cmp.Ordered](list []T) []T {
	slices.Sort(list)
	return slices.Compact(list)
}
