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
	// NoBehavior is set if all nodes are up and none has the child's behavior.
	NoBehavior bool
}

// Starts returns up to limit of the workers that applying spec would start, given the result of
// Changes. Children that differ only in their IDs are listed once.
func (s *State) Starts(spec *sup.Spec, changes []sup.Change, limit int) (starts []Start) {
	spec = s.expanded(spec)
	// example has one started child for each supervisor. Under a template, that child stands for all
	// others.
	started, example := map[sup.Key]bool{}, map[sup.Name]sup.ChildID{}
	for _, ch := range slices.Backward(changes) {
		k := changedKey(spec.Name, ch)
		if c := s.Child(k); ch.Action == sup.ChangeStart || ch.Action == sup.ChangeRestart || c != nil && c.Schedule != nil {
			started[k] = true
			example[k.Supervisor] = k.Child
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
			if started[parent] { // a sub-supervisor starts with all its children
				started[k] = true
			}
			if !started[k] || c.Supervisor != nil || len(starts) >= limit || s.awaitsOwnNode(&c) {
				continue
			}
			c.Selector, c.MaxPerNode = cmp.Or(c.Selector, m.Selector), 0 // overflow checks max_per_node
			if same := s.sameStart(k, &c); !seen[same] {
				seen[same] = true
				c.Args = c.SpawnArgs()
				starts = append(starts, s.evaluateStart(k, c))
			}
		}
		starts = append(starts, s.overflow(m, func(k sup.Key) bool { return started[k] })...)
	}
	starts = append(s.memoryShortage(spec, changes, func(k sup.Key) bool { return started[k] }), starts...)
	return starts[:min(len(starts), limit)]
}

// sameStart returns a key for everything that determines whether and where a child can start. Control
// characters separate its parts.
func (s *State) sameStart(k sup.Key, c *sup.ChildSpec) string {
	var b strings.Builder
	b.WriteString(s.PlacementClass(&Child{Key: k, Spec: c}))
	for _, a := range c.Args {
		b.WriteString("\x01" + string(a))
	}
	if c.HasPort() { // the command then has the variable PORT
		b.WriteString("\x03")
	}
	for _, variable := range slices.Sorted(maps.Keys(c.Secrets)) {
		b.WriteString("\x02" + variable)
	}
	return b.String()
}

// evaluateStart finds the nodes that are eligible for the child k with the given spec.
func (s *State) evaluateStart(k sup.Key, spec sup.ChildSpec) Start {
	current := s.Child(k)
	st := Start{Key: k, Spec: &spec, Waits: current != nil && (current.Wants || current.Due || current.Disconnected())}
	c := &Child{Key: k, Spec: &spec}
	if current != nil {
		c.LastNode = current.LastNode
	}
	st.NoBehavior = !slices.ContainsFunc(s.members, func(m *member) bool {
		return m.node.Status != MemberUp || slices.Contains(m.node.Behaviors, spec.Behavior)
	})
	for _, m := range s.members {
		if why := s.Ineligible(c, m.node); why != "" {
			st.Why = append(st.Why, sup.NodeReason{Node: m.node.Name, Reason: why})
		} else {
			st.Nodes = append(st.Nodes, m.node)
		}
	}
	return st
}

// IntendedStarts returns up to limit of the workers that a request would start, as Starts does. For
// a restart, they are only the commands that it would stop first.
func (s *State) IntendedStarts(in Intent, limit int) []Start {
	switch in.Kind {
	case IntentCreate, IntentUpdate:
		changes, _ := s.Changes(in.Spec) // Apply reports the problem
		return s.Starts(in.Spec, changes, limit)
	case IntentAdd:
		rec, id := s.Supervisor(in.Spec.Name), in.Spec.Children[0].ID
		if rec != nil && rec.Status == sup.StatusRunning && s.Child(sup.Key{Supervisor: rec.Name, Child: id}) == nil {
			return s.Starts(in.Spec, in.Spec.Creation(), limit)
		}
	case IntentRestart:
		return s.restartStarts(in.stopped, limit)
	}
	return nil
}

// restartStarts returns the starts that follow the stops of a restart.
func (s *State) restartStarts(stopped []*Child, limit int) (starts []Start) {
	seen := map[string]bool{}
	for _, c := range stopped {
		switch sv := s.supervisors.Get(c.Key.Supervisor); {
		case sv == nil || len(starts) >= limit:
		case c.IsSupervisor(): // it starts again from its manifest
			m := subManifest(c.Key.Supervisor, sv.record.governingSpec(), c.Spec)
			starts = append(starts, s.Starts(m, m.Creation(), limit-len(starts))...)
		case c.Spec.Behavior == sup.ExecBehavior:
			spec := *c.Spec
			spec.MaxPerNode = 0 // the child frees its own place
			same := s.sameStart(c.Key, &spec)
			if seen[same] {
				continue
			}
			seen[same] = true
			spec.Args = spec.SpawnArgs()
			st := s.evaluateStart(c.Key, spec)
			if home := s.Node(c.Node); len(st.Nodes) == 0 && home != nil { // Apply decides whether it may restart in place
				st.Nodes = []*Node{home}
				st.Why = slices.DeleteFunc(st.Why, func(r sup.NodeReason) bool { return r.Node == c.Node })
			}
			if len(st.Nodes) > 0 {
				starts = append(starts, st)
			}
		}
	}
	return starts
}

// EmptiedSet returns a per-node set of a manifest that no node matches, and an active child with its ID, route or
// published port that applying the manifest would therefore stop. stopped is nil if there is none.
func (s *State) EmptiedSet(spec *sup.Spec) (set sup.Key, stopped *Child) {
	sv := s.supervisors.Get(spec.Name)
	if sv == nil {
		return set, nil
	}
	for m := range levels(spec) {
		for _, c := range m.Children {
			if !declaresSet(c) || len(s.membersOf(c)) > 0 {
				continue
			}
			if stopped = s.findRemoved(sv, spec, m.Name, &c); stopped != nil {
				return sup.Key{Supervisor: m.Name, Child: c.ID}, stopped
			}
		}
	}
	return set, nil
}

// findRemoved returns an active worker below sv that a set of supervisor n replaces. It has the route or published
// port of the set. Or it does not stay where it is, and has the set's ID or is a per-node member with its program.
func (s *State) findRemoved(sv *supervisor, manifest *sup.Spec, n sup.Name, set *sup.ChildSpec) *Child {
	entrance := entranceOf(n, set)
	isShared := func(e string) bool { return slices.Contains(entrance, e) }
	for _, w := range s.currentWorkers(sv) {
		id, home := w.spec.ManifestID(), cmp.Or(nestedSpec(manifest, w.key.Supervisor), &sup.Spec{})
		isRelated := id == set.ID || w.spec.PerNode && programOf(w.spec) == programOf(set) && scriptOf(w.spec) == scriptOf(set)
		hasID := func(spec sup.ChildSpec) bool { return spec.ManifestID() == id }
		isReplaced := isRelated && (w.key.Supervisor == n && id == set.ID || !slices.ContainsFunc(home.Children, hasID))
		if c := s.Child(w.key); !c.isDown() && (isReplaced || slices.ContainsFunc(entranceOf(w.key.Supervisor, w.spec), isShared)) {
			return c
		}
	}
	return nil
}
