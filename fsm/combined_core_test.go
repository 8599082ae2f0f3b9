package fsm

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// request gives a client's command an idempotency key.
// request gives a command a key, which is also the name of its author.
func (g *scenario) request(c Command) *Command {
	if c = g.requested(c); c.Request != nil {
		c.Request.By = c.Request.Key
	}
	return &c
}

func (g *scenario) anySupervisor() *Supervisor {
	return oneOf(g, slices.Collect(g.s.Supervisors())...)
}

func (g *scenario) join(n sup.NodeName) *Command {
	r := g.registration(n, sup.ExecBehavior, "go")
	r.Tags = []Tag{{Key: "zone", Value: string(n)}}
	if g.s.has(feature.NodeInstances) {
		r.Instance = 1
	}
	r.Loopback = g.loopback(1)
	return &Command{Register: r}
}

// loopback returns id if the log can hold it.
func (g *scenario) loopback(id uint64) uint64 {
	return format.For(Resumed{Loopback: id}, g.s.Version()).(Resumed).Loopback
}

// onChild is an action on a random child for which match is true.
func onChild(weight int, match func(*Child) bool, generate func(*scenario, *Child) *Command) action {
	return action{weight, func(g *scenario) *Command {
		if c := oneOf(g, g.slots(match)...); c != nil {
			return generate(g, c)
		}
		return nil
	}}
}

func anyChild(*Child) bool      { return true }
func placedChild(c *Child) bool { return c.Node != "" }

// onNode is an action on a random live node. If the node is down, it rejoins instead.
func onNode(weight int, generate func(*scenario, *Node) *Command) action {
	return action{weight, func(g *scenario) *Command {
		name := oneOf(g, scenarioNodes...)
		if n := g.s.Node(name); n != nil && n.Live() {
			return generate(g, n)
		}
		if g.oneIn(6) {
			return g.request(Command{ForgetNode: &ForgetNode{Node: name, Revoke: g.oneIn(2), WithVolumes: g.s.index%2 == 0}})
		}
		return g.join(name)
	}}
}

// Requests to supervisors, and reports from children.
var _ = addFeature(combinedFeature{
	actions: []action{
		{3, (*scenario).applyApp},
		{4, (*scenario).applyApp},
		{3, (*scenario).addChild},
		{1, func(g *scenario) *Command {
			if rec := g.anySupervisor(); rec != nil {
				return g.request(Command{StopSupervisor: &StopSupervisor{Name: rec.Name, Now: g.oneIn(4)}})
			}
			return nil
		}},
		{1, func(g *scenario) *Command { // a staged manifest for a second tree, which competes for names
			if part := ordered.First(&g.s.staged); part != nil {
				return &Command{
					Request:       &Request{Key: part.Key, Hash: part.Hash},
					ApplyManifest: &ApplyManifest{Spec: spec("other"), Staged: len(part.Children)},
				}
			}
			c := g.worker("a").WithDefaults()
			c.Names = subset(g, scenarioNames[:1])
			return g.request(Command{Stage: &Stage{Children: []sup.ChildSpec{c}}})
		}},
		onChild(2, anyChild, func(g *scenario, c *Child) *Command {
			return g.request(Command{TerminateChild: &TerminateChild{Key: c.Key, Now: g.oneIn(4)}})
		}),
		onChild(4, anyChild, func(g *scenario, c *Child) *Command {
			return g.request(Command{RestartChild: &RestartChild{Key: c.Key, Now: g.oneIn(4)}})
		}),
		onChild(2, anyChild, func(g *scenario, c *Child) *Command {
			return g.request(Command{StopChild: &StopChild{Key: c.Key, Now: g.oneIn(4)}})
		}),
		onChild(2, anyChild, func(g *scenario, c *Child) *Command {
			return g.request(Command{SetName: &SetName{Name: oneOf(g, scenarioNames...), Key: oneOf(g, c.Key, c.Key, sup.Key{})}})
		}),
		onChild(6, anyChild, func(g *scenario, c *Child) *Command {
			return &Command{Checkpoint: &Checkpoint{
				Key: c.Key, Inc: c.Inc, Seq: g.s.index, State: fmt.Append(nil, g.s.index), Forget: g.oneIn(10),
			}}
		}),
		onChild(6, placedChild, func(g *scenario, c *Child) *Command { return &Command{Report: g.report([]*Child{c})} }),
		onChild(5, placedChild, func(_ *scenario, c *Child) *Command {
			return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Reason: sup.ExitError}}
		}),
		onChild(4, func(c *Child) bool { return placedChild(c) && c.Phase == Placed }, func(g *scenario, c *Child) *Command {
			kind := oneOf(g, ReportInitFailed, ReportInitFailed, ReportInitFailed, ReportHanging)
			return &Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: kind, Unfit: g.oneIn(3)}}
		}),
	},
	idle: func(g *scenario, c *Child) bool {
		return c.Halted || c.Status(g.s.clock) == sup.StatusExited && c.Spec.Restart == sup.Transient
	},
	invariant: namesSurvive,
})

// Nodes and the cluster.
var _ = addFeature(combinedFeature{actions: []action{
	onNode(2, func(g *scenario, n *Node) *Command {
		crash := oneOf(g, nil, nil, &sup.Crash{Why: "out of memory", Memory: true})
		return &Command{NodeDown: &NodeDown{Node: n.Name, Session: n.Session, Crash: crash}}
	}),
	onNode(1, func(g *scenario, n *Node) *Command { return g.join(n.Name) }),
	onNode(2, func(g *scenario, n *Node) *Command {
		if n.Leaving() {
			return &Command{Left: &Left{Node: n.Name, Session: n.Session}}
		}
		return &Command{Leave: &Leave{Node: n.Name, Session: n.Session, Paced: g.oneIn(2)}}
	}),
	onNode(1, func(g *scenario, n *Node) *Command {
		return g.request(Command{Drain: &Drain{Node: n.Name, Undo: n.Drained}})
	}),
	onChild(2, placedChild, func(g *scenario, c *Child) *Command {
		if g.oneIn(3) {
			return g.request(Command{Rebalance: &Rebalance{Moves: g.s.PlanRebalance(2)}})
		}
		return &Command{Move: &Move{Key: c.Key, Inc: c.Inc}}
	}),
	{3, func(g *scenario) *Command {
		switch {
		case g.s.onHold:
			for _, n := range g.nodes(func(n *Node) bool { return !n.Live() }) {
				g.submit(0, g.join(n.Name))
			}
			return &Command{Released: &Released{Gen: g.s.gen}}
		case g.oneIn(3):
			return &Command{Bump: &Bump{Gen: g.s.gen + 1}}
		}
		return nil
	}},
	{1, func(g *scenario) *Command {
		return g.request(Command{Upgrade: &Upgrade{Version: min(g.s.version+1, format.Version)}})
	}},
	{1, func(g *scenario) *Command { return new(g.message()) }},
	{1, func(g *scenario) *Command {
		if g.s.retiring != 0 && g.oneIn(2) { // otherwise few scenarios both shorten the lease and retire it
			return &Command{TTLRetired: &TTLRetired{LeaseTTL: g.s.retiring}}
		}
		return oneOf(g,
			&Command{Tick: &Tick{}},
			&Command{Establish: &Establish{Term: g.s.term + 1, Leader: oneOf(g, scenarioNodes...)}},
			&Command{Servers: &Servers{List: []Server{{Node: "n1", ID: "id-n1"}}}},
			&Command{SetTTL: &SetTTL{HeartbeatInterval: 100e6, LeaseTTL: 2e9}},
			&Command{TTLRetired: &TTLRetired{LeaseTTL: g.s.retiring}},
			g.request(Command{Set: &Set{HeartbeatInterval: 100e6, LeaseTTL: 1e9}}),
		)
	}},
}})

// namesSurvive checks that a name is lost only by request, by an apply, or with its child (S43).
func namesSurvive(g *scenario, e Entry) func(Applied) {
	edits := func(c Command) bool {
		return c.SetName != nil || c.ApplyManifest != nil || c.Rollback != nil || c.TerminateChild != nil || c.StopSupervisor != nil
	}
	if g.s.names.Len() == 0 || slices.ContainsFunc(e.Commands, edits) {
		return nil
	}
	names := g.s.allNames()
	names = slices.DeleteFunc(names, func(n Named) bool {
		k := n.Key
		// A name is removed with its child (S43). Version 2 can give one to a terminated child of a
		// starting subtree, and only the upgrade releases it.
		if rec := g.s.Supervisor(k.Supervisor); g.s.version < 3 && g.s.Child(k) == nil && rec != nil && !rec.stopping() && rec.Status != sup.StatusStopped {
			return true
		}
		if spec := g.declaredSpec(k); spec != nil && spec.Supervisor != nil {
			return true // it was added in the place of a supervisor, which returns and cannot have names (S43)
		}
		for nested := true; nested; k, nested = k.Supervisor.Parent() {
			rec, c := g.s.Supervisor(k.Supervisor), g.s.Child(k)
			if rec != nil && (rec.applying() || rec.hasTemplate() || len(rec.Queue) > 0) || !g.declared(k) {
				// An apply changes names (S43), and a child that no manifest declares does not survive the
				// restart of its supervisor (saved-state.md, Returning children).
				return true
			}
			if c != nil && (c.Why == WhyTerminate || c.Spec.Restart == sup.Temporary || !c.Started()) {
				return true // a termination (S32), an exit (S3) or a failed first start (S31) removes the child
			}
		}
		return false
	})
	return func(Applied) {
		for _, named := range names {
			name, k := named.Name, named.Key
			if c := g.s.Child(k); k.Child.IsMember() && (c == nil || c.Why == WhyTerminate) {
				continue // a member is removed with its node (placement.md, Run a child on every node)
			}
			// A stopped supervisor reserves no names (saved-state.md, Returning children).
			rec := g.s.Supervisor(TopLevel(k.Supervisor))
			if holder, _ := g.s.NameOf(name); holder != k && rec != nil && rec.Status == sup.StatusRunning && rec.Created < g.s.index {
				g.Fatalf("the name %q is held by %v, want it to stay with %s", name, holder, k)
			}
		}
	}
}

// declared reports whether a child would exist after a restart of its top-level ancestor.
func (g *scenario) declared(k sup.Key) bool { return g.declaredSpec(k) != nil }

func (g *scenario) declaredSpec(k sup.Key) *sup.ChildSpec {
	parent, nested := k.Supervisor.Parent()
	if !nested {
		if c := g.s.Child(k); c != nil {
			return c.Spec
		}
		return nil
	}
	if p := g.declaredSpec(parent); p != nil && p.Supervisor != nil {
		for _, c := range p.Supervisor.Children {
			if now := g.s.Child(k); c.ID == k.Child && (now == nil || len(now.Spec.Differing(c)) == 0) {
				return &c
			}
		}
	}
	return nil
}
