package locator

import (
	"fmt"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// Place is the location of a child. It converts to node.Place.
type Place struct {
	Status      sup.Status
	Reason      string
	Node        sup.NodeName
	Addr        string
	Incarnation uint64 // zero unless the child is running
}

func (p Place) runs() bool { return p.Incarnation != 0 }

func (p Place) String() string {
	if p.Reason != "" && p.Status == sup.StatusPending {
		return fmt.Sprintf("%s (%s)", p.Status, p.Reason)
	}
	return string(p.Status)
}

// Lookup returns the location of a child, or an error if it does not exist or is not an actor.
func Lookup(s *fsm.State, k sup.Key) (Place, error) {
	c := s.Child(k)
	switch {
	case c == nil:
		return Place{}, s.NoChild(k)
	case c.IsSupervisor():
		return Place{}, &sup.Problem{Code: sup.CodeNotAnActor, Supervisor: k.Supervisor, Child: k.Child,
			Detail: fmt.Sprintf("child %s is a supervisor and cannot receive messages", k)}
	case c.Spec.Behavior == sup.ExecBehavior:
		return Place{}, &sup.Problem{Code: sup.CodeNotAnActor, Supervisor: k.Supervisor, Child: k.Child,
			Detail: fmt.Sprintf("child %s is a command (behavior %s) and cannot receive messages", k, sup.ExecBehavior)}
	}
	p := Place{Status: c.Status(s.Clock()), Reason: c.PendingReason}
	if c.Phase == fsm.Running {
		p.Node, p.Incarnation = c.Node, c.Inc.Token()
		if l := s.Node(c.Node); l != nil {
			p.Addr = l.Addr
		}
	}
	return p, nil
}
