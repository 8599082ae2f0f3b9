package fsm

import (
	"fmt"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// The functions named may and check return the problem that refuses a request, or nil if it is allowed.
// assumedSecrets are secrets that a dry run treats as existing.

// liveSupervisor returns a supervisor that accepts requests, or the reason why there is none.
func (s *State) liveSupervisor(n sup.Name) (*supervisor, *sup.Problem) {
	switch sv := s.supervisors.Get(n); {
	case sv == nil:
		return nil, s.supervisorNotFound(n)
	case sv.record.Status == sup.StatusStopping || sv.record.Status == sup.StatusStopped:
		return nil, s.supervisorStopped(sv.record)
	default:
		return sv, nil
	}
}

// createdOnce reports whether a create-once manifest has already been created.
func (s *State) createdOnce(c *StartSupervisor) bool {
	_, made := slices.BinarySearch(s.once, c.Spec.Name)
	return c.Once && made
}

func (s *State) mayStart(spec *sup.Spec, assumedSecrets ...string) *sup.Problem {
	if p := mayRun(spec); p != nil {
		return p
	}
	if sv := s.supervisors.Get(spec.Name); sv != nil && sv.record.Status != sup.StatusStopped {
		return s.duplicateSupervisor(sv.record)
	}
	if p := s.mayClaim(spec, assumedSecrets...); p != nil {
		return p
	}
	return s.mayHave(spec.Name, spec)
}

// mayClaim checks that the quota, names, secrets, ports and routes that a new supervisor needs are available.
func (s *State) mayClaim(spec *sup.Spec, assumedSecrets ...string) *sup.Problem {
	if s.countSupervisors(spec.Name)+spec.Supervisors() > maxSupervisors {
		return s.quota(spec.Name, "", "supervisors", maxSupervisors)
	}
	if p := s.mayName(spec.Name, spec.Children, ""); p != nil {
		return p
	}
	if p := s.checkSecrets(spec.SecretNames(), assumedSecrets...); p != nil {
		return p
	}
	return s.mayPublish(spec.Name, spec, "", assumedSecrets...)
}

// mayApply returns the problem that prevents applying a manifest to an existing supervisor, or nil.
func (s *State) mayApply(sv *supervisor, spec *sup.Spec, assumedSecrets ...string) *sup.Problem {
	rec, had := sv.record, 1 // had counts the tree's supervisors, including this one
	for c := range sv.children.All() {
		if c.Phase != Unplaced {
			had += c.Spec.Supervisors()
		}
	}
	switch p := mayRun(spec); {
	case p != nil:
		return p
	case rec.Status == sup.StatusStopping:
		return s.supervisorStopped(rec)
	case rec.Spec.Strategy != spec.Strategy:
		return s.strategyChanged(rec, spec.Strategy)
	case s.countSupervisors("")-had+spec.Supervisors() > maxSupervisors:
		return s.quota(rec.Name, "", "supervisors", maxSupervisors)
	}
	if p := s.mayName(rec.Name, spec.Children, rec.Name); p != nil {
		return p
	}
	if p := s.checkSecrets(spec.SecretNames(), assumedSecrets...); p != nil {
		return p
	}
	if p := s.mayPublish(rec.Name, spec, rec.Name, assumedSecrets...); p != nil {
		return p
	}
	return s.mayHave(rec.Name, spec)
}

// mayRun rejects a spec that this version cannot run. Validate normally rejects it earlier, with a
// location.
func mayRun(spec *sup.Spec) *sup.Problem {
	var e *sup.FieldError
	switch {
	case spec.Name == "":
		e = &sup.FieldError{Location: "name", Message: "a supervisor needs a name"}
	case strings.Contains(string(spec.Name), "/"):
		e = &sup.FieldError{Location: "name", Message: "the name of a sub-supervisor is made of its parent's; start it there, as a child"}
	case !spec.Strategy.Valid():
		e = &sup.FieldError{Location: "strategy", Message: fmt.Sprintf("%q is not a strategy", spec.Strategy)}
	case spec.Strategy == sup.SimpleOneForOne && (spec.ChildTemplate == nil || len(spec.Children) > 0):
		e = &sup.FieldError{Location: "child_template", Message: "simple_one_for_one has a child_template and no children"}
	case spec.AutoShutdown != "" && !spec.AutoShutdown.Valid():
		e = &sup.FieldError{Location: "auto_shutdown", Message: fmt.Sprintf("%q is not known", spec.AutoShutdown)}
	case spec.Strategy == sup.SimpleOneForOne && spec.AutoShutdown.Stops(false):
		e = &sup.FieldError{Location: "auto_shutdown", Message: "simple_one_for_one has no auto_shutdown"}
	}
	if e == nil {
		return nil
	}
	return &sup.Problem{
		Code: sup.CodeInvalidSpec, Supervisor: spec.Name, Errors: []sup.FieldError{*e},
		Detail: e.Location + ": " + e.Message,
	}
}

// mayHave refuses children that a supervisor may not have, at any depth.
func (s *State) mayHave(n sup.Name, spec *sup.Spec) *sup.Problem {
	if len(spec.Children) > maxChildren {
		return s.quota(n, "", "children of a supervisor", maxChildren)
	}
	ids := make(map[sup.ChildID]bool, len(spec.Children))
	for i := range spec.Children {
		c := &spec.Children[i]
		if ids[c.ID] {
			return s.duplicateChild(n, c.ID)
		}
		ids[c.ID] = true
		if p := s.maySub(n, c); p != nil {
			return p
		}
	}
	return nil
}

// maySub rejects an invalid or too deeply nested sub-supervisor. Validate normally rejects it
// earlier.
func (s *State) maySub(n sup.Name, c *sup.ChildSpec) *sup.Problem {
	if c.Supervisor == nil {
		return nil
	}
	spec, name := *c.Supervisor, n.Sub(c.ID)
	if n.Depth()+c.Levels() > sup.MaxDepth {
		e := sup.FieldError{
			Location: "supervisor", Message: fmt.Sprintf("supervisors may be %d levels deep; %s would be deeper",
				sup.MaxDepth, name),
		}
		return sup.InvalidSpec([]sup.FieldError{e})
	}
	spec.Name = "sub" // a placeholder, because mayRun requires a name and nested specs have none
	if p := mayRun(&spec); p != nil {
		return p
	}
	return s.mayHave(name, c.Supervisor)
}

// mayName rejects children whose names are taken. own names the tree that an apply replaces, or is empty.
// The names in that tree count as free.
func (s *State) mayName(n sup.Name, children []sup.ChildSpec, own sup.Name) *sup.Problem {
	newNames := 0
	for name := range sup.Named(n, children) {
		switch k, had := s.names.Holder(name); {
		case !had:
			newNames++
		case own == "" || !within(k.Supervisor, own):
			return s.nameTaken(name, k)
		}
	}
	if newNames > 0 && s.names.Len()+newNames > maxNames {
		return s.quota(n, "", "names of children", maxNames)
	}
	return nil
}

// checkStrategyFields rejects the fields of a dynamic child that require one_for_one.
func checkStrategyFields(strategy sup.Strategy, spec *sup.ChildSpec) *sup.Problem {
	switch {
	case strategy == sup.OneForOne:
	case spec.Update != nil:
		return invalidField("update", "update requires strategy one_for_one; this supervisor is %s", strategy)
	case spec.MaxRetries != nil:
		return invalidField("max_retries", "max_retries requires strategy one_for_one; this supervisor is %s", strategy)
	case len(spec.After) > 0:
		return invalidField("after", "after requires strategy one_for_one; this supervisor is %s", strategy)
	}
	return nil
}

// checkAfter validates the dependencies of a child that start_child adds, and its fields that depend on
// the strategy.
func (sv *supervisor) checkAfter(spec *sup.ChildSpec) *sup.Problem {
	if p := checkStrategyFields(sv.record.Spec.Strategy, spec); p != nil {
		return p
	}
	for _, id := range spec.After {
		switch dep := sv.children.Get(id); {
		case dep == nil && sv.replicas.members[id] == nil:
			return invalidField("after", "supervisor %q has no child or replica set %q", sv.record.Name, id)
		case dep != nil && dep.Schedule != nil:
			return invalidField("after", "%q is scheduled and cannot be a dependency", id)
		case dep != nil && dep.Spec.Restart == sup.Temporary:
			return invalidField("after", "%q is temporary and is removed when it exits", id)
		}
	}
	return nil
}

// mayKeep checks on_disconnect of a child that is added to a running supervisor.
func mayKeep(rec *Supervisor, c *sup.ChildSpec) *sup.Problem {
	if why := rec.Spec.KeepConflict(rec.Name.Depth()); why != "" && c.SurvivesDisconnect() {
		return sup.InvalidSpec([]sup.FieldError{{Location: "on_disconnect", Message: why}})
	}
	return nil
}

// maySchedule checks the schedule of a dynamic child.
func maySchedule(rec *Supervisor, c *sup.ChildSpec) *sup.Problem {
	if why := rec.Spec.ScheduleConflict(rec.Name.Depth()); why != "" && c.Schedule != nil {
		return invalidField("schedule", "%s", why)
	}
	return nil
}
