package fsm

import (
	"github.com/supnode/supnode/fsm/internal/ordered"
	sup "github.com/supnode/supnode/supervisor"
)

// Census counts children, supervisors and nodes by status. Statuses that do not occur are omitted.
type Census struct {
	Children    map[sup.Status]int
	Supervisors map[sup.Status]int
	Nodes       map[NodeStatus]int
	Orphans     int // abandoned commands that may still be running
	Moving      int // children stopping in order to move
	ToMove      int // other children on draining nodes or chosen by a Rebalance
}

// Census returns the counts, visiting each child once.
func (s *State) Census() Census {
	c := Census{Children: map[sup.Status]int{}, Supervisors: map[sup.Status]int{}, Nodes: map[NodeStatus]int{}}
	for v := range s.Supervisors() {
		c.Supervisors[v.Status]++
		for _, child := range ordered.Rows(&s.supervisors.Get(v.Name).children) {
			if child != nil {
				c.Children[child.Status(s.clock)]++
				switch {
				case child.Why == WhyMove:
					c.Moving++
				case child.Toward != "", child.Node != "" && s.Node(child.Node).Status == MemberDraining:
					c.ToMove++
				}
			}
		}
	}
	for n := range s.Nodes() {
		c.Nodes[n.Status]++
	}
	c.Orphans = len(s.Orphans(""))
	return c
}
