package supervisor

import (
	"fmt"
	"strings"
)

// Limits on children with per_node. Every node multiplies their specs.
const (
	maxPerNodeID    = MaxChildID - len("@") - 63 // leaves room for the longest node name
	maxPerNodeSets  = 32                         // per manifest
	maxPerNodeBytes = 128 << 10                  // of their specs together
)

// MemberOn returns the ID of the member that the per-node set id has on a node.
func (id ChildID) MemberOn(n NodeName) ChildID { return id + "@" + ChildID(n) }

// IsMember reports whether id has the form ID@NODE, which only members of per-node sets have.
func (id ChildID) IsMember() bool {
	set, node, _ := strings.Cut(string(id), "@")
	return ChildID(set).Valid() && NodeName(node).Valid()
}

// perNodeSets validates the children of s that have per_node.
func (v *validator) perNodeSets(at string, s Spec) {
	if t := s.ChildTemplate; t != nil && t.PerNode {
		v.add(at+"child_template.per_node", "a template cannot have per_node; list the child under a one_for_one supervisor")
	}
	sets, size := 0, 0
	for i, c := range s.Children {
		if !c.PerNode || c.Supervisor != nil { // see sub
			continue
		}
		at := fmt.Sprintf("%schildren[%d].", at, i)
		sets, size = sets+1, size+c.ownSize()
		switch {
		case v.depth > 1:
			v.add(at+"per_node", "per_node requires a top-level supervisor; move the child out of the sub-supervisor")
		case s.Strategy != "" && s.Strategy != OneForOne:
			v.add(at+"per_node", "per_node requires strategy one_for_one; this supervisor is %s", s.Strategy)
		case sets > maxPerNodeSets || size > maxPerNodeBytes:
			v.add(at+"per_node", "a manifest may have %d per-node children with %s of specs in total; split it",
				maxPerNodeSets, Size(maxPerNodeBytes))
			return
		default:
			v.perNode(at, c.unflattened())
		}
	}
}

func (v *validator) perNode(at string, c ChildSpec) {
	if len(c.ID) > maxPerNodeID {
		v.add(at+"id", "the ID of a per-node child must be at most %d bytes, because @NODE is appended", maxPerNodeID)
	}
	for _, rule := range []struct {
		broken     bool
		field, why string
	}{
		{c.Count != nil, "count", "the nodes determine the number of members; remove count"},
		{c.Selector != nil, "selector", "each member is pinned to its node; use require to choose the nodes"},
		{len(c.Names) > 0, "names", "a name belongs to one child; remove names"},
		{c.MaxPerNode != 0, "max_per_node", "each node runs one member; remove max_per_node"},
		{c.ReplaceAfter != nil, "replace_after", "no other node can replace a member; remove replace_after"},
		{c.Significant, "significant", "members come and go with their nodes; remove significant"},
		{c.Restart == Temporary, "restart", "a temporary member would be added again after its exit; use transient"},
		{c.IsJob(), "per_node", "a job (ready.exit) would wait for every node; use restart: transient without ready.exit"},
	} {
		if rule.broken {
			v.add(at+rule.field, "not allowed with per_node: %s", rule.why)
		}
	}
}
