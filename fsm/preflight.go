package fsm

import (
	"maps"
	"slices"
	"strings"

	sup "github.com/supnode/supnode/supervisor"
)

// Start is a child that a manifest would have started, and which nodes could take it, as far as the state knows.
type Start struct {
	Key   sup.Key
	Spec  *sup.ChildSpec
	Nodes []*Node
	Why   []sup.NodeReason // the others can't
	Waits bool             // it is there and waits for a node: nothing is lost when it goes on with that
}

// Starts are children that a manifest with these changes would have started, at most limit of them; of a child that is a supervisor,
// its children. Those that say the same but for their ids are one.
func (s *State) Starts(spec *sup.Spec, changes []sup.Change, limit int) (starts []Start) {
	concerned := make(map[sup.ChildID]bool, len(changes))
	for _, ch := range changes {
		concerned[ch.Child] = ch.Action == sup.ChangeStart || ch.Action == sup.ChangeRestart
	}
	children := spec.Children
	if spec.ChildTemplate != nil { // what a child adds to it are args
		template := *spec.ChildTemplate
		for _, ch := range changes {
			if concerned[ch.Child] {
				template.ID = ch.Child
				children = []sup.ChildSpec{template}
				break
			}
		}
	}
	seen := map[string]bool{}
	var look func(n sup.Name, selector *sup.Selector, children []sup.ChildSpec)
	look = func(n sup.Name, selector *sup.Selector, children []sup.ChildSpec) {
		for _, c := range children {
			switch {
			case len(starts) >= limit || n == spec.Name && !concerned[c.ID]:
				continue
			case c.Selector == nil:
				c.Selector = selector
			}
			if sub := c.Supervisor; sub != nil {
				own := sub.Selector
				if own == nil {
					own = c.Selector
				}
				look(n.Sub(c.ID), own, sub.Children)
				continue
			}
			c.MaxPerNode = 0 // who is where then is not known yet
			if same := sameStart(&c); !seen[same] {
				seen[same] = true
				starts = append(starts, s.start(sup.Key{Supervisor: n, Child: c.ID}, c))
			}
		}
	}
	look(spec.Name, spec.Selector, children)
	return starts
}

// sameStart is all of a spec that decides whether and where a child can start.
func sameStart(c *sup.ChildSpec) string {
	var b strings.Builder
	b.WriteString(c.Behavior)
	if c.Selector != nil && c.Selector.Pinned() {
		b.WriteString("@" + string(c.Selector.Node))
	}
	for _, key := range slices.Sorted(maps.Keys(c.Require)) {
		b.WriteString("\x00" + key + "\x00" + c.Require[key])
	}
	for _, a := range c.Args {
		b.WriteString("\x01" + string(a))
	}
	return b.String()
}

func (s *State) start(k sup.Key, spec sup.ChildSpec) Start {
	now := s.Child(k)
	st := Start{Key: k, Spec: &spec, Waits: now != nil && (now.Wants || now.Due || now.Disconnected())}
	c := &Child{Key: k, Spec: &spec}
	for _, m := range s.members {
		if why := s.Ineligible(c, m.node); why != "" {
			st.Why = append(st.Why, sup.NodeReason{Node: m.node.Name, Reason: why})
		} else {
			st.Nodes = append(st.Nodes, m.node)
		}
	}
	return st
}
