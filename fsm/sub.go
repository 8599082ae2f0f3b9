package fsm

import (
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// A child that is a supervisor has a record of its own among the supervisors, SUP/ID, and one among its parent's children,
// without a node. Each level has its strategy, its window and its operation; what passes between the two is here: startSub and
// stopSub go down the tree, subStarted and subStopped come back up.

// startSub starts a supervisor that is a child, with its initial children; c is this turn's copy.
func (s *State) startSub(sv *supervisor, c *Child) {
	name := c.Key.Supervisor.Sub(c.Key.Child)
	if old := s.supervisors.get(name); old != nil { // its last run, or that of another child of this name
		s.forget(old)
	}
	c.Phase = Placed
	sv.hold("", 1)
	spec := *c.Spec.Supervisor
	if spec.Selector == nil {
		sel := sv.record.selector()
		spec.Selector = &sel
	}
	s.beginStart(spec, &Supervisor{Name: name, Home: sv.record.Home, Op: &Op{}})
}

// passSelector has a supervisor's selector, which has changed, hold from now on: for children that wait for a node, and in those
// that are supervisors and name none.
func (s *State) passSelector(sv *supervisor) {
	sel := sv.record.selector()
	for c := range sv.children.all() {
		switch {
		case !c.IsSupervisor():
			if c.Spec.Selector == nil {
				s.retryPlacement(c)
			}
		case c.Phase != Unplaced && c.Spec.Supervisor.Selector == nil:
			sub := s.supervisors.get(c.Key.Supervisor.Sub(c.Key.Child))
			spec := *sub.record.Spec
			spec.Selector = &sel
			s.edit(sub).Spec = &spec
			s.passSelector(sub)
		}
	}
}

// stopSub stops the tree of a child, whose slot is Stopping.
func (s *State) stopSub(c *Child) {
	if sv := s.supervisors.get(c.Key.Supervisor.Sub(c.Key.Child)); !sv.record.stopping() {
		s.stop(sv, sup.ReasonShutdown, nil)
	}
}

// subStarted tells the parent of a supervisor that its start is complete.
func (s *State) subStarted(sv *supervisor) {
	if p, c := s.parent(sv.record.Name); p != nil {
		s.markRunning(p, c, 0)
	}
}

// subStopped tells the parent of a supervisor that it has stopped: as it was asked to, or because its start failed, or by itself,
// by its intensity or auto_shutdown, which is an exit `shutdown`.
func (s *State) subStopped(rec *Supervisor, op *Op) {
	p, c := s.parent(rec.Name)
	switch {
	case p == nil:
	case c.Phase == Stopping:
		s.stoppedSlot(p, s.free(p, c, sup.ExitShutdown, ""))
	case op.Remove:
		s.startFailed(p, c, op.Problem, op.Problem.Detail)
	default:
		s.exited(p, c, sup.ExitShutdown, rec.Reason, "")
	}
}

// restarts reports whether a supervisor starts because it, or one that it is part of, is restarted. What a restart cannot place
// waits for a node, other than in a start by call (S19).
func (s *State) restarts(sv *supervisor) bool {
	for sv.record.starting() {
		p, c := s.parent(sv.record.Name)
		if p == nil || c.Started() {
			return p != nil
		}
		sv = p
	}
	return false
}

// parent is the supervisor that a supervisor is a child of, and that child; nil = nobody's child.
func (s *State) parent(n sup.Name) (*supervisor, *Child) {
	k, ok := n.Parent()
	if !ok {
		return nil, nil
	}
	sv := s.supervisors.get(k.Supervisor)
	return sv, sv.children.get(k.Child)
}

// maySub refuses a child that is no supervisor for its place: Validate says it with a place in the manifest, before.
func (s *State) maySub(n sup.Name, c *sup.ChildSpec) *sup.Problem {
	if c.Supervisor == nil {
		return nil
	}
	spec, name := *c.Supervisor, n.Sub(c.ID)
	if n.Depth()+c.Levels() > sup.MaxDepth {
		e := sup.FieldError{Location: "supervisor", Message: fmt.Sprintf("supervisors may be %d levels deep; %s would be deeper", sup.MaxDepth, name)}
		return sup.InvalidSpec([]sup.FieldError{e})
	}
	spec.Name = "sub" // it has none of its own
	if p := mayRun(&spec); p != nil {
		return p
	}
	return s.mayHave(name, c.Supervisor)
}
