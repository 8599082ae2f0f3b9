package fsm

import (
	"encoding/json"
	"reflect"
	"slices"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// The tree of a scenario is small on purpose: commands must keep hitting the same children.
const appName sup.Name = "app"

var (
	scenarioNodes = []sup.NodeName{"n1", "n2"}
	scenarioIDs   = []sup.ChildID{"a", "b", "c", "d"}
	// collidingIDs include IDs that the replicas of a set have, or get when it grows.
	collidingIDs  = []sup.ChildID{"a", "b", "c", "d", "a", "b", "a.1", "a.2", "b.2", "a.1.1"}
	scenarioNames = []string{"x", "y", "z"}
)

var _ = addFeature(combinedFeature{
	childOptions: []func(*scenario, *sup.ChildSpec){
		func(g *scenario, c *sup.ChildSpec) { c.Restart = oneOf(g, sup.Permanent, sup.Transient) },
		func(_ *scenario, c *sup.ChildSpec) { c.Restart = sup.Temporary },
		func(g *scenario, c *sup.ChildSpec) { c.Names = subset(g, []string{oneOf(g, scenarioNames...)}) },
		func(g *scenario, c *sup.ChildSpec) { c.Names = []string{oneOf(g, scenarioNames...)} },
		func(g *scenario, c *sup.ChildSpec) { c.Count = new(g.rng.IntN(4)) },
		func(_ *scenario, c *sup.ChildSpec) { c.Significant = !c.Significant },
		func(g *scenario, c *sup.ChildSpec) { c.Selector = oneOf(g, g.selector(), sup.OnNode("n2")) },
		func(g *scenario, c *sup.ChildSpec) {
			if g.oneIn(2) {
				c.MaxPerNode = oneOf(g, 0, 2, 4)
			} else {
				c.Require = map[string]string{"zone": "n1"}
			}
		},
		func(_ *scenario, c *sup.ChildSpec) {
			c.Backoff = &sup.Backoff{Initial: 1e9, Max: 4e9, Factor: 2, Jitter: 0.3, ResetAfter: 2e9}
		},
	},
	specOptions: []func(*scenario, *sup.Spec){
		func(g *scenario, s *sup.Spec) {
			s.Intensity = &sup.Intensity{MaxRestarts: oneOf(g, 0, 1, 9), Within: oneOf[sup.Duration](g, 2e9, 60e9)}
		},
		func(g *scenario, s *sup.Spec) {
			s.Intensity = &sup.Intensity{
				MaxRestarts: oneOf(g, 1, 1, 2, 5), Within: oneOf[sup.Duration](g, 2e9, 60e9), Exceeded: sup.ExceededWait,
			}
		},
		func(g *scenario, s *sup.Spec) { s.AutoShutdown = oneOf(g, sup.AnySignificant, sup.AllSignificant) },
		func(g *scenario, s *sup.Spec) { s.StopOrder = oneOf(g, sup.StopTogether, sup.StopReverse) },
		func(g *scenario, s *sup.Spec) { s.MaxChildren = g.rng.IntN(4) },
		func(g *scenario, s *sup.Spec) { s.Selector, s.Spread = g.selector(), oneOf(g, "", "zone") },
		func(g *scenario, s *sup.Spec) {
			s.Selector, g.custom = sup.Custom("any"), map[string]string{"any": "n1"}
		},
	},
})

func (g *scenario) worker(id sup.ChildID) sup.ChildSpec {
	return sup.ChildSpec{ID: id, Behavior: oneOf(g, "go", "go", sup.ExecBehavior), Args: g.workerArgs()}
}

func (g *scenario) workerArgs() []json.RawMessage {
	return []json.RawMessage{json.RawMessage(`{"command":"` + oneOf(g, "v1", "v2", "v3") + `"}`)}
}

func (g *scenario) plainChild(id sup.ChildID, depth int) sup.ChildSpec {
	if depth < 3 && g.oneIn(4) {
		return sup.ChildSpec{ID: id, Supervisor: new(g.plainSpec(depth + 1))}
	}
	return g.worker(id)
}

func (g *scenario) plainSpec(depth int) sup.Spec {
	if g.oneIn(7) {
		return sup.Spec{Strategy: sup.SimpleOneForOne, ChildTemplate: new(g.worker(""))}
	}
	s := sup.Spec{Strategy: oneOf(g, sup.OneForOne, sup.OneForOne, sup.OneForAll, sup.RestForOne)}
	for _, id := range scenarioIDs[:1+g.rng.IntN(4-depth)] {
		s.Children = append(s.Children, g.plainChild(id, depth))
	}
	return s
}

// mutate returns a valid manifest that differs from m by at most n options or, if structural is
// set, changes to the list of children.
func (g *scenario) mutate(m sup.Spec, n int, structural bool) sup.Spec {
	for range n {
		next := m.Clone()
		s, c := g.position(&next)
		switch option := oneOf(g, g.enabled.childOptions...); {
		case structural && g.oneIn(2):
			g.restructure(s, c)
		case c != nil && option != nil && !g.oneIn(3):
			option(g, c)
		case len(g.enabled.specOptions) > 0:
			oneOf(g, g.enabled.specOptions...)(g, s)
		}
		if next = format.For(next, g.s.version).(sup.Spec); len(next.WithDefaults().Validate()) == 0 {
			m = next
		}
	}
	return m
}

// position picks a supervisor in a manifest and one of its children, if it has any.
func (g *scenario) position(s *sup.Spec) (*sup.Spec, *sup.ChildSpec) {
	if len(s.Children) == 0 {
		return s, s.ChildTemplate
	}
	c := &s.Children[g.rng.IntN(len(s.Children))]
	if c.Supervisor != nil && !g.oneIn(3) {
		return g.position(c.Supervisor)
	}
	return s, c
}

func (g *scenario) restructure(s *sup.Spec, c *sup.ChildSpec) {
	switch k := g.rng.IntN(8); {
	case c == nil || k < 2:
		s.Children = slices.Insert(s.Children, g.rng.IntN(len(s.Children)+1), g.plainChild(oneOf(g, collidingIDs...), 2))
	case k < 4 || s.ChildTemplate != nil:
		c.Args = g.workerArgs()
	case k == 4:
		id := c.ID
		s.Children = slices.DeleteFunc(s.Children, func(c sup.ChildSpec) bool { return c.ID == id })
	case k == 5:
		c.ID = oneOf(g, collidingIDs...)
	case k == 6:
		*c = g.plainChild(c.ID, 2)
	default:
		slices.Reverse(s.Children)
	}
}

// prepared returns m as the leader proposes it.
func (g *scenario) prepared(m sup.Spec) sup.Spec {
	if g.covered != nil {
		g.covered.add(reflect.ValueOf(m))
	}
	m = m.Clone()
	for _, c := range m.Workers("", sup.DeclaredWorkers) {
		if c.PerNode { // the leader ties no per-node set to one node, but an edit may have added per_node since
			c.Imply(func(i *sup.Implied) { i.Node = "" })
		}
	}
	m, errs := m.Prepared()
	if len(errs) > 0 {
		g.Fatalf("generated an invalid manifest: %v", errs)
	}
	return m
}

// nextManifest edits the scenario's manifest and returns it prepared.
func (g *scenario) nextManifest() sup.Spec {
	if g.file.Name == "" || g.s.running == 0 && g.oneIn(3) {
		g.file = g.plainSpec(1)
		g.file.Name = appName
		g.file = g.mutate(g.file, 8, false)
	}
	g.file = g.mutate(g.file, g.rng.IntN(4), true)
	return g.prepared(g.file)
}

func (g *scenario) startApp() *Command {
	return g.request(Command{StartSupervisor: &StartSupervisor{Spec: g.nextManifest(), Home: "n1", Once: g.oneIn(20)}})
}

func (g *scenario) applyApp() *Command {
	return g.request(Command{ApplyManifest: &ApplyManifest{Spec: g.nextManifest(), Home: "n2", Listening: g.listening()}})
}

// addChild generates a start_child for a random supervisor.
func (g *scenario) addChild() *Command {
	rec := g.anySupervisor()
	if rec == nil {
		return nil
	}
	c := &StartChild{Supervisor: rec.Name}
	if rec.hasTemplate() {
		c.Args = subset(g, [][]byte{[]byte(`"arg"`)})
		return g.request(Command{StartChild: c})
	}
	m := g.mutate(sup.Spec{Children: []sup.ChildSpec{g.plainChild(oneOf(g, collidingIDs...), 2)}}, 2, false)
	if len(m.Children) != 1 {
		return nil
	}
	spec, invalid := m.Children[0].Prepared()
	if invalid != nil {
		return nil
	}
	// A manifest of one child cannot refer to siblings, so these come from the state. The result may
	// depend on itself: an earlier release accepts that, and any node may run one.
	siblings := g.slots(func(c *Child) bool { return c.Key.Supervisor == rec.Name })
	if other := oneOf(g, siblings...); other != nil && spec.Schedule == nil && g.oneIn(2) {
		spec.ID = oneOf(g, spec.ID, spec.ID, other.Spec.ManifestID(), oneOf(g, append(slices.Clone(other.Spec.After), spec.ID)...))
		spec.After = []sup.ChildID{oneOf(g, other.Spec.ManifestID(), other.Spec.ManifestID(), other.Key.Child)}
	}
	c.Spec = &spec
	return g.request(Command{StartChild: c})
}
