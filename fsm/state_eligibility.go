package fsm

import (
	"fmt"

	sup "github.com/supnode/supnode/supervisor"
)

// blockedByOrphan explains why an orphan keeps a child off a node, or returns "". Only a child
// with replace_after accepts a second copy, and never on the same node.
func (s *State) blockedByOrphan(c *Child, n sup.NodeName) string {
	for _, o := range s.orphans[c.Key] {
		if o.Node == n || c.Spec.ReplaceAfter == nil {
			return fmt.Sprintf("an earlier copy of the child may still be running on %s", o.Node)
		}
	}
	return ""
}

// suspectRestriction returns why a suspect, which is a child that has crashed its node (otp_suspect.go),
// must not run on a node, or "". In a cluster that cannot spare any server, a suspect is only delayed.
func (s *State) suspectRestriction(n *Node) string {
	if !n.Voter {
		return ""
	}
	servers, safe := 0, 0 // safe counts the other servers that are expected to stay up
	for _, m := range s.members {
		if !m.node.Voter {
			continue
		}
		servers++
		if m.node != n && m.node.Live() && !m.node.Leaving() && !s.runsSuspect(m) {
			safe++
		}
	}
	switch {
	case servers < 3:
		return ""
	case n.Name == s.leader:
		return s.text("it is the leader, and the child crashed its previous node")
	case safe <= servers/2:
		return s.text("the child crashed its previous node, and losing this one could leave only %d of %d servers", safe, servers)
	}
	return ""
}

// runsSuspect reports whether a node runs a suspect.
func (s *State) runsSuspect(m *member) bool {
	for c := range m.slots.all() {
		if s.risky(c) {
			return true
		}
	}
	return false
}

// ineligibleReasons returns the reason why each node is ineligible for a child, or nil if any is eligible.
func (s *State) ineligibleReasons(c *Child) *sup.Problem {
	p := &sup.Problem{Code: sup.CodeNoAvailableNode, Detail: "there is no other node"}
	for _, m := range s.members {
		why := s.Ineligible(c, m.node)
		if why == "" {
			return nil
		}
		p.Reasons = append(p.Reasons, sup.NodeReason{Node: m.node.Name, Reason: why})
	}
	return p
}

// pendingReason is a problem in one line: `no_available_node: n1: down; n2: draining`.
func pendingReason(p *sup.Problem) string {
	text := string(p.Code) + ": "
	if len(p.Reasons) == 0 {
		return truncate(text+p.Detail, MaxDetail)
	}
	for i, r := range p.Reasons {
		if i > 0 {
			text += "; "
		}
		text += string(r.Node) + ": " + r.Reason
		if len(text) > MaxDetail {
			break
		}
	}
	return truncate(text, MaxDetail)
}

// checkPlaceable returns a problem if no node is eligible for next, the replacement of the running
// child c. how qualifies the replacement in the message.
func (s *State) checkPlaceable(sv *supervisor, c *Child, next *sup.ChildSpec, how string) *sup.Problem {
	if next.Supervisor != nil || c.Disconnected() { // the stop waits for the node, which is then eligible again
		return nil
	}
	successor := *c
	successor.Spec, successor.Suspect = next, nil
	p := s.ineligibleReasons(&successor)
	if p != nil {
		p.Supervisor, p.Child = c.Key.Supervisor, next.ID
		p.Detail = s.text("no node is eligible to run child %q of supervisor %q %s, so it was left running: %s",
			next.ID, c.Key.Supervisor, how, pendingReason(p))
	}
	return p
}

// serves reports whether clients can use a child now.
func (s *State) serves(c *Child) bool { return s.runsReachably(c) && !c.Unready() }
