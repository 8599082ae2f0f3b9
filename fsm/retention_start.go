package fsm

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// When a stopped supervisor starts again, some of its dynamic children, which no manifest declares,
// return with their state. State.returns selects them. This file adds them to the declared children,
// and checks that the two fit together.

// startPlan lists the children with which a supervisor starts.
type startPlan struct {
	spec      sup.Spec      // the declared children, followed by the returning ones
	returning []returnFlags // of the last children of spec
}

func newStartPlan(manifest *sup.Spec) startPlan {
	plan := startPlan{spec: *manifest}
	plan.spec.Children = slices.Clip(plan.spec.Children) // the manifest is shared
	return plan
}

// add appends the dynamic child c with its new spec.
func (plan *startPlan) add(c *Child, spec sup.ChildSpec) {
	flags := c.returnFlags()
	flags.Dynamic = true
	flags.Halted = flags.Halted || c.Finished // a finished sub-supervisor returns only to keep its keys
	plan.spec.Children = append(plan.spec.Children, spec)
	plan.returning = append(plan.returning, flags)
}

// split returns the specs of the declared and of the returning children.
func (plan *startPlan) split() (declared, returning []sup.ChildSpec) {
	n := len(plan.spec.Children) - len(plan.returning)
	return plan.spec.Children[:n], plan.spec.Children[n:]
}

// keptTree returns the tree of the stopped supervisor n if a start in this mode keeps its data, or nil.
func (s *State) keptTree(mode startMode, n sup.Name) *tree {
	if mode == startNew || mode == startApply && !s.has(feature.SavedState) {
		return nil
	}
	if t := s.trees.Get(n); t != nil && s.Supervisor(n).Status == sup.StatusStopped {
		return t
	}
	return nil
}

// mayReplace refuses to start a new supervisor from manifest if that would delete the state of a stopped one.
func (s *State) mayReplace(manifest *sup.Spec) *sup.Problem {
	t := s.keptTree(startKeep, manifest.Name)
	if t == nil || !t.HasKeys || !s.has(feature.LastingState) {
		return nil
	}
	var lost sup.Key
	if c := s.retainedKeyWithState(t); c != nil {
		lost = sup.Key{Supervisor: t.Name, Child: c.Spec.ID}
	}
	for _, d := range s.discardedBy(t, startNew, s.expanded(manifest)) {
		if lost.Child == "" && s.isLasting(t, d) {
			lost = d.Key
		}
	}
	if lost.Child == "" {
		return nil
	}
	return conflict(sup.Key{Supervisor: t.Name}, "cannot start a new supervisor %q: the stopped one has saved state, such as that of %s; "+
		"to keep the state, use Ensure, keep_data or `supnode apply`; to delete it, use Purge or `supnode rm --yes %[1]s`", t.Name, lost)
}

// planStart plans the start of the stopped tree t from the manifest next.
func (s *State) planStart(t *tree, mode startMode, next *sup.Spec) (startPlan, *sup.Problem) {
	plan, old := newStartPlan(next), newSupervisor(t.Stopped)
	sameKind := t.Stopped.hasTemplate() == (next.Strategy == sup.SimpleOneForOne)
	for _, c := range t.dynamicChildren(next) {
		switch {
		case !s.returns(t, mode, t.Stopped, c):
			continue
		case sameKind: // both manifests have a template, or neither has
			plan.add(c, returningSpec(old, next, c))
		case s.blocksStrategyChange(t, mode, c):
			return plan, t.conflict([]sup.FieldError{{Location: "strategy", Message: "cannot change to or from simple_one_for_one"}})
		}
	}
	return plan, s.checkNestedStrategies(t.Name, next)
}

// admitStart is planStart with the preconditions of Apply, and with per-node sets expanded.
func (s *State) admitStart(t *tree, mode startMode, next *sup.Spec) (startPlan, *sup.Problem) {
	plan, p := s.planStart(t, mode, next)
	p = cmp.Or(p, s.checkReturning(t, &plan))
	if p != nil {
		return plan, p
	}
	plan.spec = *s.expanded(&plan.spec)
	return plan, cmp.Or(s.mayClaim(t.withNestedSubtrees(t.Name, &plan.spec)), s.mayHave(t.Name, &plan.spec))
}

// blocksStrategyChange reports whether a start must be refused if the new strategy has no place for the
// returning child c. Otherwise the start leaves c out.
func (s *State) blocksStrategyChange(t *tree, mode startMode, c *Child) bool {
	if mode == startApply {
		return !c.Spec.ID.IsGenerated()
	}
	return !s.has(feature.SavedState) || c.IsSupervisor() || s.childHasState(t, t.Stopped, c)
}

// planResume plans the start of a stopped tree with the children that it had.
func (t *tree) planResume() startPlan {
	plan := startPlan{spec: t.retainedSpec()}
	dynamic := t.dynamicChildren(&sup.Spec{}) // in the order of t.retained
	for _, c := range t.retained {
		flags := c.returnFlags()
		if len(dynamic) > 0 && dynamic[0] == c {
			flags.Dynamic = true
			dynamic = dynamic[1:]
		}
		plan.returning = append(plan.returning, flags)
	}
	return plan
}

// planNested plans the start of sub-supervisor n. There is no request to refuse, so a child that fails
// a check stays detached, with its state, until a later start.
func (s *State) planNested(n sup.Name, spec *sup.Spec) startPlan {
	plan, t := newStartPlan(spec), s.trees.Get(TopLevel(n))
	if t == nil || len(t.detached.records[n]) == 0 {
		return plan
	}
	sv := newSupervisor(&Supervisor{Name: n, Spec: spec})
	room := maxSupervisors - s.countSupervisors("") - spec.Supervisors() // how many supervisors may still return
	for _, c := range t.nestedReturning(n, spec) {
		child := returningSpec(sv, spec, c)
		p := cmp.Or(s.mayReturn(sv.record, &child), s.checkSecrets(child.SecretNames()))
		if c.IsSupervisor() {
			room -= child.Supervisors()
			p = cmp.Or(p, s.checkSiblingPorts(n, &child))
		}
		if p == nil && (room >= 0 || !c.IsSupervisor()) {
			plan.add(c, child)
		}
	}
	return plan
}

// checkReturning repeats in Apply the checks of the children that return to the top-level supervisor of t.
func (s *State) checkReturning(t *tree, plan *startPlan) *sup.Problem {
	if !s.has(feature.SavedState) {
		return nil
	}
	manifest := plan.spec
	declared, returning := plan.split()
	manifest.Children = declared
	rec := &Supervisor{Name: t.Name, Spec: &manifest}
	ids := takenIDs(&manifest)
	ports := map[int]bool{}
	for i := range declared {
		for _, port := range portsOf(&declared[i]) {
			ports[port] = true
		}
	}
	for i := range returning {
		c := &returning[i]
		p := s.mayReturn(rec, c)
		if ids[c.ID] {
			p = invalidField("id", "a replica set has this ID")
		} else if len(ports) > 0 && slices.ContainsFunc(portsOf(c), func(port int) bool { return ports[port] }) {
			p = invalidField("port", "the manifest uses one of its ports")
		}
		if p != nil {
			wrong := p.Errors[0]
			wrong.Message = fmt.Sprintf("child %q cannot return: %s", c.ID, wrong.Message)
			return t.conflict([]sup.FieldError{wrong})
		}
	}
	return nil
}

// portsOf returns the fixed and published ports of a child and its descendants.
func portsOf(spec *sup.ChildSpec) (ports []int) {
	for _, c := range spec.Workers("", sup.ListedWorkers) {
		if c.Port != 0 {
			ports = append(ports, c.Port)
		}
		for _, p := range c.Publish {
			ports = append(ports, p.Listen.Port())
		}
	}
	return ports
}

// withReturning validates and returns a manifest together with the dynamic children that its start
// brings back. It returns nil if there are none. Apply cannot use it, because the rules of validation may
// change between versions.
func (s *State) withReturning(mode startMode, manifest *sup.Spec) (*sup.Spec, *sup.Problem) {
	t := s.keptTree(mode, manifest.Name)
	if t == nil {
		return nil, s.mayReplace(manifest)
	}
	plan, p := s.planStart(t, mode, manifest)
	p = cmp.Or(p, s.checkReturning(t, &plan))
	if p != nil {
		return nil, p
	}
	if len(plan.returning) > 0 && !t.Stopped.hasTemplate() {
		if wrong := plan.validate(); len(wrong) > 0 {
			return nil, t.conflict(wrong)
		}
	}
	if len(plan.returning) == 0 && !t.detached.hasRecordsWithin(t.Name) {
		return nil, nil
	}
	return t.withNestedSubtrees(t.Name, &plan.spec), nil
}

// validate validates all children as one manifest. A returning child may name a dependency that has
// finished or was terminated, which is not awaited.
func (plan *startPlan) validate() []sup.FieldError {
	whole, present := plan.spec, takenIDs(&plan.spec)
	whole.Children = nil
	for _, c := range plan.spec.Children {
		c.After = slices.DeleteFunc(slices.Clone(c.After), func(id sup.ChildID) bool { return !present[id] })
		whole.Children = append(whole.Children, c)
	}
	return whole.Validate()
}

// conflict refuses a manifest that does not fit the returning children, and adds the remedy to the
// first error.
func (t *tree) conflict(wrong []sup.FieldError) *sup.Problem {
	wrong[0].Message += fmt.Sprintf(
		"; the stopped supervisor %q has dynamic children, so resume it and terminate them, or purge it", t.Name)
	return sup.InvalidSpec(wrong)
}

// legacyReturning derives Op.Returning, which versions before 7 do not store, from the retained children.
func (t *tree) legacyReturning() (flags []returnFlags) {
	var children []*Child
	switch t.startMode() {
	case startResume:
		children = t.retained
	case startKeep:
		children = t.dynamicChildren(t.Pending)
	}
	for _, c := range children {
		flags = append(flags, c.returnFlags())
	}
	return flags
}
