package fsm

import (
	"fmt"
	"strconv"

	sup "github.com/supnode/supnode/supervisor"
)

// CapacityTag is the tag in which a node states its memory in bytes. Every cluster version stores
// tags, so a node need not register again after the cluster is upgraded. Users never see this tag.
const CapacityTag = "supnode/memory"

// Capacity returns the memory that commands can reserve on a node.
func (n *Node) Capacity() sup.Size {
	text, _ := n.Tag(CapacityTag)
	size, _ := strconv.ParseInt(text, 10, 64)
	return sup.Size(size)
}

// ConfiguredTags returns the tags from a node's config.
func (n *Node) ConfiguredTags() map[string]string {
	tags := make(map[string]string, len(n.Tags))
	for _, t := range n.Tags {
		if t.Key != CapacityTag {
			tags[t.Key] = t.Value
		}
	}
	return tags
}

// memoryConstraint keeps reservations within a node's capacity. Only the leader checks it. Its messages
// name no amounts of memory, because those would change a pending child's reason at every placement.
var memoryConstraint = constraint{
	class: func(s *State, c *Child) string {
		if c.Spec.Reserve == nil {
			return ""
		}
		return fmt.Sprint(int64(c.Spec.Reserve.Memory), " ", s.chargedTo(c))
	},
	competes: func(c *Child) (sup.Name, bool) { return "", c.Spec.Reserve != nil },
	full: func(s *State, c *Child, n sup.NodeName, planned *Planned) string {
		switch {
		case c.Spec.Reserve == nil:
		case c.Spec.Reserve.Memory > s.Node(n).Capacity():
			return "the child reserves more memory than the node has"
		case s.chargedTo(c) != n && c.Spec.Reserve.Memory > s.FreeMemory(n, planned):
			return "it has too little free memory for the child's reservation"
		}
		return ""
	},
}

// chargedTo returns the node that holds a child's reservation, or "". A long-running child keeps its
// reservation until it is placed elsewhere, so that it can always restart. A job holds memory only while
// it runs.
func (s *State) chargedTo(c *Child) sup.NodeName {
	switch sel := s.Selector(c); {
	case c.Node != "":
		return c.Node
	case c.Spec.Schedule != nil, c.Spec.IsJob():
		return ""
	case sel.Pinned():
		return sel.Node
	}
	return c.LastNode
}

// Reserved returns the reserved memory by node. It is computed on demand, so that Apply pays
// nothing for reservations.
func (s *State) Reserved() map[sup.NodeName]sup.Size {
	total := map[sup.NodeName]sup.Size{}
	for sv := range s.supervisors.All() {
		if t := sv.record.Spec.ChildTemplate; t != nil && t.Reserve == nil && sv.record.Op == nil {
			continue // such a supervisor can have a million children
		}
		for c := range sv.children.All() {
			if c.Spec.Reserve != nil {
				total[s.chargedTo(c)] += c.Spec.Reserve.Memory
			}
		}
	}
	return total
}

// FreeMemory returns the memory that is left on a node once the planned placements are applied.
func (s *State) FreeMemory(n sup.NodeName, planned *Planned) sup.Size {
	return s.Node(n).Capacity() - planned.reservedIn(s)[n] - planned.memory[n]
}

// reservedIn returns s.Reserved(), and computes it at most once per entry.
func (p *Planned) reservedIn(s *State) map[sup.NodeName]sup.Size {
	if p.reserved == nil || p.reservedAt != s.rev {
		p.reserved, p.reservedAt = s.Reserved(), s.rev
	}
	return p.reserved
}

// memoryObstacle explains that no eligible node has the memory for a child, or returns "".
func (s *State) memoryObstacle(c *Child, planned *Planned) string {
	if c.Spec.Reserve == nil {
		return ""
	}
	for _, m := range s.members {
		if s.Ineligible(c, m.node) == "" && memoryConstraint.full(s, c, m.node.Name, planned) == "" {
			return ""
		}
	}
	return fmt.Sprintf("no other node has the %s of free memory that it reserves", c.Spec.Reserve.Memory)
}
