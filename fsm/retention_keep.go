package fsm

import (
	"fmt"
	"slices"

	sup "github.com/supnode/supnode/supervisor"
)

// returningChildren returns the retained records of the last children of the start in progress.
func (t *tree) returningChildren() []*Child {
	switch {
	case t != nil && t.Resuming:
		return t.retained
	case t != nil && t.Keeping:
		return t.dynamicChildren(t.Pending)
	}
	return nil
}

// keptTree returns the tree of the stopped supervisor whose data c keeps, or nil.
func (s *State) keptTree(c *StartSupervisor) *tree {
	if t := s.trees.Get(c.Spec.Name); c.KeepData && t != nil && s.Supervisor(t.Name).Status == sup.StatusStopped {
		return t
	}
	return nil
}

// withDynamicChildren returns next followed by the dynamic children. Those that were made from a
// template get the template of next.
func (t *tree) withDynamicChildren(next sup.Spec) (*sup.Spec, *sup.Problem) {
	dynamic := t.dynamicChildren(&next)
	if len(dynamic) > 0 && t.Stopped.simple() != (next.Strategy == sup.SimpleOneForOne) {
		return nil, t.conflict([]sup.FieldError{{Location: "strategy", Message: "cannot change to or from simple_one_for_one"}})
	}
	old := newSupervisor(t.Stopped)
	next.Children = slices.Grow(slices.Clip(next.Children), len(dynamic))
	for _, c := range dynamic {
		spec := *c.Spec
		if t.Stopped.simple() {
			spec = next.ChildTemplate.Make(spec.ID, old.ownArgs(c))
			spec.Names = c.Spec.Names
		}
		next.Children = append(next.Children, spec)
	}
	return &next, nil
}

// CheckKeptChildren refuses a manifest that conflicts with the dynamic children that c keeps. The leader
// calls it before it proposes c, because the rules of validation may change between versions.
func (s *State) CheckKeptChildren(c *StartSupervisor) *sup.Problem {
	t := s.keptTree(c)
	if t == nil || t.Stopped.simple() {
		return nil
	}
	spec, p := t.withDynamicChildren(c.Spec)
	if p != nil || len(spec.Children) == len(c.Spec.Children) {
		return p
	}
	if wrong := spec.Validate(); len(wrong) > 0 {
		return t.conflict(wrong)
	}
	return nil
}

func (t *tree) conflict(wrong []sup.FieldError) *sup.Problem {
	wrong[0].Message += fmt.Sprintf("; the stopped supervisor %q has dynamic children, so resume it and terminate them, or purge it", t.Name)
	return sup.InvalidSpec(wrong)
}
