package fsm

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// Start is a child that an apply would start, with the nodes that are eligible for it.
type Start struct {
	Key   sup.Key
	Spec  *sup.ChildSpec
	Nodes []*Node
	Why   []sup.NodeReason // why the other nodes are ineligible
	Waits bool             // already pending, so having no node is not a regression
}

// Starts returns up to limit of the workers that applying spec would start, given the result of
// Changes. Children that differ only in their IDs are listed once.
func (s *State) Starts(spec *sup.Spec, changes []sup.Change, limit int) (starts []Start) {
	spec = s.expanded(spec)
	started, example := map[sup.Key]bool{}, map[sup.Name]sup.ChildID{}
	for _, ch := range slices.Backward(changes) {
		k := changedKey(spec.Name, ch)
		if c := s.Child(k); ch.Action == sup.ChangeStart || ch.Action == sup.ChangeRestart || c != nil && c.Schedule != nil {
			started[k], example[k.Supervisor] = true, k.Child
		}
	}
	seen := map[string]bool{}
	for m := range levels(spec) {
		children := m.Children
		if id := example[m.Name]; m.ChildTemplate != nil && id != "" { // its children differ only in args
			children = []sup.ChildSpec{m.ChildTemplate.Make(id, nil)}
		}
		parent, _ := m.Name.Parent()
		for _, c := range children {
			k := sup.Key{Supervisor: m.Name, Child: c.ID}
			if started[parent] {
				started[k] = true
			}
			if !started[k] || c.Supervisor != nil || len(starts) >= limit || s.awaitsOwnNode(&c) {
				continue
			}
			c.Selector, c.MaxPerNode = cmp.Or(c.Selector, m.Selector), 0 // see overflow
			if same := s.sameStart(k, &c); !seen[same] {
				seen[same], c.Args = true, c.SpawnArgs()
				starts = append(starts, s.start(k, c))
			}
		}
		starts = append(starts, s.overflow(m, func(k sup.Key) bool { return started[k] })...)
	}
	starts = append(s.memoryShortage(spec, changes, func(k sup.Key) bool { return started[k] }), starts...)
	return starts[:min(len(starts), limit)]
}

// sameStart returns a key for everything that determines whether and where a child can start.
func (s *State) sameStart(k sup.Key, c *sup.ChildSpec) string {
	var b strings.Builder
	b.WriteString(s.PlacementClass(&Child{Key: k, Spec: c}))
	for _, a := range c.Args {
		b.WriteString("\x01" + string(a))
	}
	if c.Port != 0 { // it defines a variable
		b.WriteString("\x03")
	}
	for _, variable := range slices.Sorted(maps.Keys(c.Secrets)) {
		b.WriteString("\x02" + variable)
	}
	return b.String()
}

func (s *State) start(k sup.Key, spec sup.ChildSpec) Start {
	now := s.Child(k)
	st := Start{Key: k, Spec: &spec, Waits: now != nil && (now.Wants || now.Due || now.Disconnected())}
	c := &Child{Key: k, Spec: &spec}
	if now != nil {
		c.LastNode = now.LastNode
	}
	for _, m := range s.members {
		if why := s.Ineligible(c, m.node); why != "" {
			st.Why = append(st.Why, sup.NodeReason{Node: m.node.Name, Reason: why})
		} else {
			st.Nodes = append(st.Nodes, m.node)
		}
	}
	return st
}
