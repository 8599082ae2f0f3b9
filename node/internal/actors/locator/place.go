package locator

import (
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// Place is the location of a child. It converts to backend.Place.
type Place struct {
	Status      sup.Status
	Reason      string
	Node        sup.NodeName
	Addr        string
	Incarnation uint64 // zero unless the child is running
	Assigned    uint64 // the incarnation that is starting or stopping
	OnDemand    bool
	Failure     string // first line of the last exit, if it was a failure and the child is not running
	TakesArgs   bool
}

func (p Place) runs() bool { return p.Incarnation != 0 }

func (p Place) String() string {
	if p.Reason != "" && p.Status == sup.StatusPending {
		return fmt.Sprintf("%s (%s)", p.Status, p.Reason)
	}
	if p.Failure != "" {
		return fmt.Sprintf("%s (last exit: %s)", p.Status, p.Failure)
	}
	return string(p.Status)
}

// Lookup returns the location of a child, or an error if it does not exist or is not an actor.
func Lookup(s *fsm.State, k sup.Key) (Place, error) {
	c := s.Child(k)
	switch {
	case c == nil && returnsWithSubtree(s, k):
		return Place{Status: sup.StatusRestarting}, nil
	case c == nil:
		return Place{}, s.NoChild(k)
	case c.IsSupervisor():
		return Place{}, &sup.Problem{Code: sup.CodeNotAnActor, Supervisor: k.Supervisor, Child: k.Child,
			Detail: fmt.Sprintf("child %s is a supervisor and cannot receive messages", k)}
	case c.Spec.Behavior == sup.ExecBehavior:
		return Place{}, &sup.Problem{Code: sup.CodeNotAnActor, Supervisor: k.Supervisor, Child: k.Child,
			Detail: fmt.Sprintf("child %s is a command (behavior %s) and cannot receive messages", k, sup.ExecBehavior)}
	}
	p := Place{Status: c.Status(s.Clock()), Reason: c.PendingReason, OnDemand: c.OnDemand, TakesArgs: s.TakesArguments(c)}
	if c.RetriesInit() && c.OnDemand && p.Status == sup.StatusBackoff { // a message asks for an earlier attempt, and gets its error
		p.Status = sup.StatusPassive
	}
	if e := c.LastExit; e != nil && e.Reason == sup.ExitError && c.Phase != fsm.Running {
		p.Failure, _, _ = strings.Cut(e.Detail, "\n")
	}
	if c.Phase != fsm.Unplaced {
		if p.Node = c.Node; c.Phase == fsm.Running {
			p.Incarnation = c.Inc.Token()
		} else {
			p.Assigned = c.Inc.Token()
		}
		if l := s.Node(c.Node); l != nil {
			p.Addr = l.Addr
		}
	}
	return p, nil
}

// returnsWithSubtree reports whether a child has no record only because a sub-supervisor above it
// is restarting. Calls wait for such a child as they do for any other restart.
func returnsWithSubtree(s *fsm.State, k sup.Key) bool {
	var path []sup.ChildID
	for s.Child(k) == nil {
		parent, nested := k.Supervisor.Parent()
		if rec := s.Supervisor(k.Supervisor); !nested || rec != nil && rec.Status == sup.StatusRunning {
			return false
		}
		path, k = append(path, k.Child), parent
	}
	ancestor := s.Child(k)
	if status := ancestor.Status(s.Clock()); status == sup.StatusStopped || status == sup.StatusExited {
		return false
	}
	n, spec := k.Supervisor.Sub(k.Child), ancestor.Spec.Supervisor
	for _, id := range slices.Backward(path[1:]) {
		n, spec = n.Sub(id), subtreeSpec(s, sup.Key{Supervisor: n, Child: id}, spec)
	}
	// Whether a key exists is known only once its supervisor runs again.
	return spec != nil && (spec.ChildTemplate != nil || declaredChild(spec, path[0]) != nil)
}

// subtreeSpec returns the spec with which the sub-supervisor k returns to a parent that starts from
// the given spec, or nil.
func subtreeSpec(s *fsm.State, k sup.Key, parent *sup.Spec) *sup.Spec {
	if parent == nil {
		return nil
	}
	if c := declaredChild(parent, k.Child); c != nil {
		return c.Supervisor
	}
	return s.ReturningSubtree(k)
}

func declaredChild(spec *sup.Spec, id sup.ChildID) *sup.ChildSpec {
	if i := slices.IndexFunc(spec.Children, func(c sup.ChildSpec) bool { return c.ID == id }); i >= 0 {
		return &spec.Children[i]
	}
	return nil
}
