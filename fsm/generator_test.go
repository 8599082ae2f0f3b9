package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/supnode/supnode/fsm/internal/ordered"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
	"pgregory.net/rapid"
)

// generator draws entries that fit the state.
type generator struct {
	*world
	rt    *rapid.T
	rng   *rand.Rand // used instead of rt if set
	seen  tally
	past  []Command // earlier requests
	ended []Report  // reports of incarnations that are gone
}

func (g *generator) n(label string, n int) int {
	if g.rng != nil {
		return g.rng.IntN(n)
	}
	return rapid.IntRange(0, n-1).Draw(g.rt, label)
}

func pick[T any](g *generator, label string, from []T) T { return from[g.n(label, len(from))] }

func (g *generator) step() Applied {
	commands := make([]Command, 0, 4)
	for range 1 + g.n("batch", 10)/6 + g.n("more", 10)/8 {
		commands = append(commands, g.randomCommand())
	}
	g.placing = g.n("placing", 10) < 8
	g.most = max(g.n("most", 12)-8, 0)
	e := g.entry(commands...)
	e.Clock += int64(g.n("ms", 800)) * 1e6
	if g.n("clock", 60) == 0 {
		e.Clock += 601e9
	}
	e.Wall = testWall + e.Clock
	if g.n("bogus", 20) == 0 && g.s.supervisors.Len() > 0 { // a placement that may no longer fit
		if slots := g.slots(func(*Child) bool { return true }); len(slots) > 0 {
			if nodes := g.nodes(func(*Node) bool { return true }); len(nodes) > 0 {
				n := pick(g, "node", nodes)
				e.Placements = append(e.Placements, Placement{Key: pick(g, "slot", slots).Key, Node: n.Name, Session: n.Session})
			}
		}
	}
	for _, c := range commands {
		if c.Request != nil && len(g.past) < 100 {
			g.past = append(g.past, c)
		}
		if c.Report != nil && len(g.ended) < 100 {
			g.ended = append(g.ended, *c.Report)
		}
	}
	a := g.commit(e)
	for i, r := range a.Results {
		g.seen["commands"]++
		if r.Status == OK || r.Status == Pending {
			g.seen["valid"]++
			g.seen[kindOf(commands[i])]++
		}
	}
	return a
}

// randomCommand generates a command that is usually, but not always, valid for the state.
func (g *generator) randomCommand() Command {
	held := g.slots(func(c *Child) bool { return c.Node != "" })
	if group := g.slots(func(c *Child) bool { return c.Node != "" && g.inGroup(c) }); len(group) > 0 {
		c := pick(g, "in a group", group)
		switch n := g.s.Node(c.Node); g.n("cut in", 20) {
		case 2, 3, 4:
			return g.requested(Command{TerminateChild: &TerminateChild{Key: c.Key}})
		case 5, 6, 7:
			return Command{Leave: &Leave{Node: n.Name, Session: n.Session}}
		case 8, 9:
			return Command{NodeDown: &NodeDown{Node: n.Name, Session: n.Session, Why: "lease expired"}}
		}
	}
	// Reports make up most of a real log.
	if len(held) > 0 && g.n("kind", 100) < 50 {
		return Command{Report: g.report(held)}
	}
	if c, large := g.large(); large {
		return c
	}
	up := g.nodes(func(n *Node) bool { return n.Status == MemberUp })
	switch k := g.n("kind", 100); {
	case k < 4:
		return g.message()
	case g.s.onHold && k < 25:
		return Command{Released: &Released{Gen: g.s.gen}}
	case k < 7 && len(g.past) > 0:
		return pick(g, "past", g.past)
	case k < 8 && len(g.ended) > 0:
		r := pick(g, "ended", g.ended)
		return Command{Report: &r}
	case k < 9:
		return Command{Bump: &Bump{Gen: g.s.gen + 1}}
	case k < 10:
		return Command{Tick: &Tick{}}
	case k < 11:
		return Command{Establish: &Establish{Term: g.s.term + 1, Leader: pick(g, "leader", nodeNames)}}
	case k < 14:
		ttl := int64(1+g.n("ttl", 5)) * 1e9
		if g.s.version >= 2 && g.n("set", 2) > 0 {
			return g.requested(Command{Set: &Set{HeartbeatInterval: 100e6, LeaseTTL: ttl, EventHistory: MinEventHistory}})
		}
		return Command{SetTTL: &SetTTL{HeartbeatInterval: 100e6, LeaseTTL: ttl}}
	case k < 16 && g.s.retiring != 0:
		return Command{TTLRetired: &TTLRetired{LeaseTTL: g.s.retiring}}
	case k < 19 && len(up) > 1:
		n := pick(g, "node", up)
		return Command{NodeDown: &NodeDown{Node: n.Name, Session: n.Session, Why: "lease expired"}}
	case k < 24 && len(up) > 1:
		n := pick(g, "node", up)
		return Command{Leave: &Leave{Node: n.Name, Session: n.Session, Paced: g.n("paced", 3) > 0}}
	case k < 26:
		if draining := g.nodes(func(n *Node) bool { return n.Status == MemberDraining }); len(draining) > 0 {
			n := pick(g, "node", draining)
			return Command{Left: &Left{Node: n.Name, Session: n.Session, Why: pick(g, "why", []string{"", "short of time"})}}
		}
	case k < 27:
		if g.n("servers", 3) == 0 {
			return Command{Servers: &Servers{List: g.servers()}}
		}
		if g.n("upgrade", 2) > 0 {
			return g.requested(Command{Upgrade: &Upgrade{Version: format.Version}})
		}
		return Command{Bootstrap: &Bootstrap{Cluster: "other"}}
	case k < 40 && len(up) < 3 || k < 29:
		return Command{Register: g.registration(g.nodeToJoin())}
	case k < 48:
		if moving := g.slots(func(c *Child) bool { return g.s.Moves(c).Now }); len(moving) > 0 {
			c := pick(g, "move", moving)
			for _, aimed := range moving {
				if aimed.Toward != "" {
					c = aimed
				}
			}
			return Command{Move: &Move{Key: c.Key, Inc: c.Inc}}
		}
	case k < 50:
		if drained := g.nodes(func(n *Node) bool { return n.Drained }); len(drained) > 0 && g.n("undo", 4) > 0 {
			return g.requested(Command{Drain: &Drain{Node: pick(g, "node", drained).Name, Undo: true}})
		}
		return g.requested(Command{Drain: &Drain{Node: pick(g, "node", nodeNames)}})
	case k < 51:
		if gone := g.nodes(func(n *Node) bool { return !n.Live() }); len(gone) > 0 {
			return g.requested(Command{ForgetNode: &ForgetNode{Node: pick(g, "node", gone).Name}})
		}
	case k < 62 && len(up) > 1:
		plan := g.s.PlanRebalance(1 + g.n("max", 5))
		for _, c := range held { // plus a move that no plan would contain
			for _, n := range up {
				plan = append(plan, sup.Move{Supervisor: c.Key.Supervisor, Child: c.Key.Child, Incarnation: c.Inc, To: n.Name})
			}
		}
		return g.requested(Command{Rebalance: &Rebalance{Moves: plan}})
	case k < 65 && len(held) > 0:
		c := pick(g, "keeps", held)
		return Command{Checkpoint: &Checkpoint{Key: c.Key, Inc: c.Inc, Seq: uint64(g.n("seq", 9)), State: make([]byte, g.n("state", 9)), Forget: g.n("forget", 5) == 0}}
	}
	return g.randomRequest()
}

// large generates a command that starts or continues a multi-entry operation, such as a staged
// manifest.
func (g *generator) large() (Command, bool) {
	if g.s.Unfinished() && g.n("carry on", 3) == 0 {
		return Command{CarryOn: &CarryOn{}}, true
	}
	if g.n("in parts", 20) > 0 {
		return Command{}, false
	}
	was := ordered.First(&g.s.staged)
	if was == nil {
		g.keys++
		was = &staged{Key: fmt.Sprintf("k%d", g.keys), Hash: []byte("h")}
	}
	r, n := &Request{Key: was.Key, Hash: was.Hash}, len(was.Children)
	if n < 2 || g.n("one more part", 2) == 0 {
		return Command{Request: r, Stage: &Stage{After: n, Children: []sup.ChildSpec{child(sup.NthChild(uint64(n)), sup.Permanent)}}}, true
	}
	return Command{Request: r, StartSupervisor: &StartSupervisor{Spec: spec("large"), Staged: n}}, true
}

// message generates a delivery claim or its outcome.
func (g *generator) message() Command {
	if r := ordered.First(&g.s.requests.delivering); r != nil && g.n("delivered", 2) == 0 {
		d := &Delivered{Request: r.Key, Claim: r.Deliver.Claim}
		switch g.n("came of it", 4) {
		case 0, 1:
			d.Outcome = &Outcome{Reply: []byte("42")}
		case 2:
			d.Outcome = &Outcome{Problem: &sup.Problem{Code: sup.CodeCallFailed}}
		}
		return Command{Delivered: d}
	}
	c := g.requested(Command{Deliver: &Deliver{Key: key("pool", "w1"), Node: pick(g, "node", nodeNames), Claim: 1 + uint64(g.n("claim", 9))}})
	if c.Request != nil {
		c.Request.Own = false
	}
	return c
}

var nodeNames = []sup.NodeName{"n1", "n2", "n3", "n4"}

// nodeToJoin picks a node, preferably one that is not up.
func (g *generator) nodeToJoin() sup.NodeName {
	var out []sup.NodeName
	for _, n := range nodeNames {
		if known := g.s.Node(n); known == nil || !known.Live() {
			out = append(out, n)
		}
	}
	if len(out) == 0 {
		out = nodeNames
	}
	return pick(g, "joins", out)
}

// servers generates a Raft configuration, in which a server with an empty disk may replace its
// predecessor.
func (g *generator) servers() (list []Server) {
	for _, n := range nodeNames[:1+g.n("servers", len(nodeNames))] {
		list = append(list, Server{Node: n, ID: "id-" + string(n)})
	}
	if g.n("emptied", 2) > 0 {
		list = append(list, Server{Node: list[0].Node, ID: "new"})
	}
	return list
}

func (g *generator) report(held []*Child) *Report {
	// The oldest placement is usually reported first.
	c := held[0]
	if g.n("any slot", 3) == 0 {
		c = pick(g, "slot", held)
	}
	r := &Report{Key: c.Key, Inc: c.Inc, Kind: ReportEnded, Detail: "d"}
	k := g.n("report", 100)
	if k%2 == 0 && g.s.has(feature.ReportedCauses) {
		r.Cause, r.LeftProcesses, r.ExitStatus = "cause", k%4 == 0, k
	}
	switch {
	case c.Phase == Placed && k < 75:
		r.Kind = ReportRunning
	case c.Phase == Placed && k < 85:
		r.Kind, r.Unfit = ReportInitFailed, g.n("unfit", 2) == 0
	default:
		if k >= 97 {
			r.Kind = ReportMoved
		}
		r.Reason = pick(g, "reason", []sup.ExitReason{
			sup.ExitNormal, sup.ExitShutdown, sup.ExitKilled, sup.ExitError, sup.ExitNormal, sup.ExitError, sup.ExitNodeDown,
		})
	}
	return r
}

// requested gives a command the identity of a request.
func (g *generator) requested(c Command) Command {
	g.keys++
	c.Request = &Request{Key: fmt.Sprintf("k%d", g.keys), Hash: []byte("h"), Own: g.n("own", 2) == 0}
	if g.n("keyless", 20) == 0 {
		c.Request = nil
	}
	return c
}

// startWithGroup starts most runs with a group restart.
func (g *generator) startWithGroup() {
	if g.n("group", 3) == 1 {
		return
	}
	g.register("n2")
	sp := spec("group", child("w1", sup.Permanent), child("w2", sup.Transient), child("w3", sup.Permanent), child("w4", sup.Temporary), child("w5", sup.Permanent))
	sp.Strategy = pick(g, "strategy", []sup.Strategy{sup.OneForAll, sup.RestForOne})
	sp.Selector, sp.Intensity = sup.RoundRobin, &sup.Intensity{MaxRestarts: 1000, Within: 5e9}
	sp.Children[2].Selector = sup.OnNode("n2")
	g.ask(Command{StartSupervisor: &StartSupervisor{Spec: sp}})
	g.settle()
	g.world.report(key("group", "w1"), ReportEnded, sup.ExitError, "boom")
}

// inGroup reports whether a child is part of a group restart in progress.
func (g *generator) inGroup(c *Child) bool {
	sv := g.s.supervisors.Get(c.Key.Supervisor)
	return sv.record.Op != nil && sv.record.Op.Kind == OpGroup && sv.dues > 0
}

func (g *generator) slots(keep func(*Child) bool) []*Child {
	var all []*Child
	for sv := range g.s.supervisors.All() {
		for c := range sv.children.All() {
			if keep(c) {
				all = append(all, c)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *Child) int { return int(a.Seat) - int(b.Seat) })
	return all
}

func (g *generator) nodes(keep func(*Node) bool) []*Node {
	var all []*Node
	for n := range g.s.Nodes() {
		if keep(n) {
			all = append(all, n)
		}
	}
	return all
}
