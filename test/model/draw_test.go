package model

import (
	"fmt"
	"slices"
	"strings"
	"time"

	sup "github.com/supnode/supnode/supervisor"
	"pgregory.net/rapid"
)

// draw generates random histories.
type draw struct {
	t          *rapid.T
	strategies []sup.Strategy
	auto       bool // auto_shutdown is drawn too
	levels     int  // maximum supervisor depth; below 2 there are no sub-supervisors
	servers    bool // the nodes are the cluster's servers
	moves      bool // moves are frequent
}

var (
	nodeNames = []sup.NodeName{"n1", "n2", "n3"}
	supNames  = []sup.Name{"a", "b"}
	childIDs  = []sup.ChildID{"w1", "w2", "r.1", "r.2", "r.3"}
	restarts  = []sup.Restart{sup.Permanent, sup.Transient, sup.Temporary}
	exits     = []sup.ExitReason{sup.ExitNormal, sup.ExitShutdown, sup.ExitKilled, sup.ExitError, sup.ExitNodeDown}
	afters    = []time.Duration{0, 0, 0, time.Nanosecond, time.Second, 2 * time.Second, 5 * time.Second, 31 * time.Second}
)

func one[T any](d *draw, name string, of []T) T {
	return of[rapid.IntRange(0, len(of)-1).Draw(d.t, name)]
}

func (d *draw) chance(name string, percent int) bool {
	return rapid.IntRange(0, 99).Draw(d.t, name) >= 100-percent
}

// begin starts a history with three nodes and one or two supervisors.
func (d *draw) begin(w *World) error {
	d.servers = d.chance("servers", 50)
	orders := []string{d.register("n1"), d.register("n2"), d.register("n3"), d.start()}
	if d.chance("another", 30) {
		orders = append(orders, d.start())
	}
	return w.Step(0, orders, func(wanting []*Child) (places, unplaced []string) { return d.place(w, wanting) })
}

// settle runs a few entries of expected reports and placements, without random draws.
func (d *draw) settle(w *World, entries int) error {
	for i := range entries {
		order := "tick"
		for _, s := range w.Model.Sups {
			for _, ch := range s.Children {
				switch {
				case order != "tick" || ch.isSup() || ch.owed || ch.lost:
				case ch.State == Placed:
					order = fmt.Sprintf("running %s#%d", ch.Key(), ch.Inc)
				case ch.State == Stopping:
					order = fmt.Sprintf("ended %s#%d shutdown", ch.Key(), ch.Inc)
				}
			}
		}
		if order == "tick" && w.Model.Unfinished() {
			order = "carryon"
		}
		err := w.Step(0, []string{order}, func(wanting []*Child) (places, unplaced []string) {
			for j, ch := range wanting {
				if fit := w.eligible(ch); len(fit) > 0 {
					places = append(places, ch.Key().String()+"@"+string(fit[(i+j)%len(fit)]))
				}
			}
			return places, nil
		})
		if err != nil || order == "tick" && len(w.Model.Wanting()) == 0 {
			return err
		}
	}
	return nil
}

func (w *World) eligible(ch *Child) (fit []sup.NodeName) {
	for _, n := range w.Model.Nodes {
		if w.Model.Eligible(ch, n) {
			fit = append(fit, n.Name)
		}
	}
	return fit
}

// step generates an entry, usually with one command and placements for most pending children.
func (d *draw) step(w *World) error {
	if d.chance("settle", 20) {
		return d.settle(w, rapid.IntRange(1, 12).Draw(d.t, "entries"))
	}
	n := 1
	if d.chance("several", 15) {
		n = rapid.IntRange(2, 4).Draw(d.t, "orders")
	}
	if d.chance("restore", 2) {
		orders := []string{"bump", "released"}
		return w.Step(0, orders[:rapid.IntRange(1, 2).Draw(d.t, "released at once")], func([]*Child) (places, unplaced []string) { return nil, nil })
	}
	// All commands of an entry are generated before any is applied, so later ones may be stale.
	orders, bounded := make([]string, 0, n+1), 15
	for range n {
		orders = append(orders, d.order(w))
		if strings.HasPrefix(orders[len(orders)-1], "down") {
			bounded = 60
		}
	}
	if d.chance("bounded", bounded) {
		orders = slices.Insert(orders, 0, fmt.Sprint("most ", rapid.IntRange(1, 3).Draw(d.t, "most")))
	}
	return w.Step(one(d, "after", afters), orders, func(wanting []*Child) (places, unplaced []string) { return d.place(w, wanting) })
}

func (d *draw) place(w *World, wanting []*Child) (places, unplaced []string) {
	if len(wanting) == 0 || d.chance("the leader is dropped", 20) {
		return nil, nil
	}
	for _, ch := range wanting {
		fit := w.eligible(ch)
		switch {
		case d.chance("left for later", 10):
		case d.chance("wrong placement", 3):
			places = append(places, ch.Key().String()+"@"+string(one(d, "node", nodeNames)))
		case len(fit) > 0 && !d.chance("unreachable", 5):
			places = append(places, ch.Key().String()+"@"+string(one(d, "node", fit)))
		default:
			unplaced = append(unplaced, ch.Key().String()+"!no_available_node")
		}
	}
	return places, unplaced
}

// order generates a command, usually an agent's next report, so that histories make progress.
func (d *draw) order(w *World) string {
	m := w.Model
	var placed, running, stopping, lost, all []*Child
	for _, s := range m.Sups {
		for _, ch := range s.Children {
			all = append(all, ch)
			switch {
			case ch.isSup() || ch.owed:
			case ch.lost:
				lost = append(lost, ch)
			case ch.State == Placed:
				placed = append(placed, ch)
			case ch.State == Running:
				running = append(running, ch)
			case ch.State == Stopping:
				stopping = append(stopping, ch)
			}
		}
	}
	type choice struct {
		weight int
		draw   func() string
	}
	var choices []choice
	add := func(weight int, possible bool, draw func() string) {
		if possible {
			choices = append(choices, choice{weight, draw})
		}
	}
	run := func(ch *Child) string { return fmt.Sprintf("%s#%d", ch.Key(), ch.Inc) }
	live := d.nodes(m, func(n *Node) bool { return n.Life == "up" })
	gone := d.nodes(m, func(n *Node) bool { return n.Life != "up" })
	for _, n := range nodeNames {
		if m.Node(n) == nil {
			gone = append(gone, n)
		}
	}
	add(4, true, func() string { return "tick" })
	add(10, d.moves && len(running) > 0, func() string { return "move " + run(one(d, "child", running)) })
	add(40, m.held, func() string { return "released" })
	add(30, len(placed) > 0, func() string { return "running " + run(one(d, "child", placed)) })
	add(8, len(placed) > 0, func() string {
		return one(d, "failure", []string{"initfailed ", "unfit "}) + run(one(d, "child", placed))
	})
	add(3, len(placed) > 0, func() string {
		return "ended " + run(one(d, "child", placed)) + " " + string(one(d, "reason", exits))
	})
	add(25, len(running) > 0, func() string {
		return "ended " + run(one(d, "child", running)) + " " + string(one(d, "reason", exits))
	})
	add(30, len(stopping) > 0, func() string {
		return "ended " + run(one(d, "child", stopping)) + " " + string(one(d, "reason", exits[1:]))
	})
	add(1, len(stopping) > 0, func() string { return "initfailed " + run(one(d, "child", stopping)) })
	add(2, len(placed)+len(running)+len(stopping) > 0, func() string {
		return "moved " + run(one(d, "child", slices.Concat(placed, running, stopping))) + " " + string(one(d, "reason", exits[1:]))
	})
	add(30, m.Unfinished(), func() string { return "carryon" })
	add(5, len(lost) > 0, func() string { return "ended " + run(one(d, "child", lost)) + " " + string(one(d, "reason", exits)) })
	add(5, len(all) > 0, func() string { return d.late(w, one(d, "child", all)) })
	add(20, len(gone) > 0, func() string { return d.register(one(d, "node", gone)) + d.crash(w, all, 5) })
	add(1, len(live) > 0, func() string { return d.register(one(d, "node", live)) + d.crash(w, all, 30) })
	add(8, len(live) > 0, func() string {
		n := one(d, "node", live)
		return "down " + string(n) + d.crash(w, slices.DeleteFunc(slices.Clone(all), func(ch *Child) bool { return ch.Node != n }), 40)
	})
	suspects := slices.DeleteFunc(slices.Concat(placed, running), func(ch *Child) bool { return ch.ends == 0 })
	add(20, len(suspects) > 0, func() string { // it does it again
		ch := one(d, "suspect", suspects)
		return fmt.Sprintf("down %s crash=%s", ch.Node, run(ch))
	})
	add(2, len(live) > 0, func() string {
		return strings.TrimSpace("leave " + string(one(d, "node", live)) + " " + one(d, "pace", []string{"", "paced"}))
	})
	add(2, true, func() string {
		return one(d, "drain", []string{"undrain ", "drain "}) + string(one(d, "node", nodeNames))
	})
	add(3, len(placed)+len(running) > 0, func() string { return "move " + run(one(d, "child", slices.Concat(placed, running))) })
	add(2, len(live) > 0, func() string { return "left " + string(one(d, "node", live)) })
	add(20-10*min(len(m.Sups), 2), true, func() string { return d.start() })
	add(1, true, func() string { return d.start() })
	add(2, len(m.Sups) > 0, func() string {
		return strings.TrimSpace("stop " + string(one(d, "sup", m.Sups).Name) + " " + one(d, "reason", []string{"", "enough"}))
	})
	add(9, len(m.Sups) > 0, func() string {
		s := one(d, "sup", m.Sups)
		if s.simple() != d.chance("wrong strategy", 5) {
			return "add " + string(s.Name)
		}
		return "add " + string(s.Name) + " " + printChild(d.member(one(d, "id", childIDs), s.Name.Depth()))
	})
	add(4, len(running) > 0, func() string { return strings.TrimSpace("rebalance " + one(d, "at most", []string{"", "1", "2"})) })
	add(3, len(d.aimed(running)) > 0, func() string { return "move " + run(one(d, "child", d.aimed(running))) })
	add(6, len(all) > 0, func() string { return "terminate " + one(d, "child", all).Key().String() })
	add(8, len(all) > 0, func() string { return "restart " + one(d, "child", all).Key().String() })
	add(6, len(all) > 0, func() string { return "halt " + one(d, "child", all).Key().String() })
	add(1, true, func() string {
		return one(d, "order", []string{"terminate", "restart", "halt"}) + " " + string(one(d, "sup", supNames)) + "/" + string(one(d, "id", childIDs))
	})
	add(2, len(w.asked) > 0, func() string {
		return fmt.Sprintf("again k%d", rapid.IntRange(1, len(w.asked)).Draw(d.t, "request"))
	})
	add(2, len(w.pending()) > 0, func() string { return "again " + one(d, "request", w.pending()) })
	add(1, true, func() string { return "leader " + string(one(d, "node", nodeNames)) })

	total := 0
	for _, c := range choices {
		total += c.weight
	}
	at := rapid.IntRange(0, total-1).Draw(d.t, "what")
	for _, c := range choices {
		if at < c.weight {
			return c.draw()
		}
		at -= c.weight
	}
	return "tick"
}

// register draws how a node joins.
func (d *draw) register(n sup.NodeName) string {
	if d.servers {
		return "register " + string(n) + " server"
	}
	return "register " + string(n)
}

// crash picks the child that crashed a node, usually none.
func (d *draw) crash(w *World, of []*Child, percent int) string {
	if len(of) == 0 || !d.chance("crash", percent) {
		return ""
	}
	ch := one(d, "by", of)
	if incs := w.lastInc[ch.Key()]; len(incs) > 0 && !d.chance("unattributed crash", 25) {
		return fmt.Sprintf(" crash=%s#%d", ch.Key(), incs[len(incs)-1])
	}
	return " crash=memory"
}

func (w *World) pending() (keys []string) {
	for i := range w.asked {
		if key := fmt.Sprintf("k%d", i+1); w.Model.answer(key).Status == "pending" {
			keys = append(keys, key)
		}
	}
	return keys
}

func (d *draw) nodes(m *Cluster, keep func(*Node) bool) (names []sup.NodeName) {
	for _, n := range m.Nodes {
		if keep(n) {
			names = append(names, n.Name)
		}
	}
	return names
}

// late draws a report that comes too late or for the second time.
func (d *draw) late(w *World, ch *Child) string {
	incs := w.lastInc[ch.Key()]
	inc := uint64(1)
	if len(incs) > 0 {
		inc = one(d, "incarnation", incs)
	}
	if ch.Inc == inc && ch.State == Running {
		return fmt.Sprintf("running %s#%d", ch.Key(), inc)
	}
	if ch.Inc == inc {
		return "tick"
	}
	kind := one(d, "kind", []string{"running", "ended", "initfailed"})
	text := fmt.Sprintf("%s %s#%d", kind, ch.Key(), inc)
	if kind == "ended" {
		text += " " + string(one(d, "reason", exits))
	}
	return text
}

func (d *draw) start() string {
	sp := d.manifest(1)
	sp.Name = one(d, "sup", supNames)
	return "start " + printSpec(sp.WithDefaults())
}

// aimed returns the children that a rebalance will move.
func (d *draw) aimed(children []*Child) (aimed []*Child) {
	for _, ch := range children {
		if ch.toward != "" {
			aimed = append(aimed, ch)
		}
	}
	return aimed
}

// manifest draws a supervisor of that level, 1 = a root.
func (d *draw) manifest(level int) sup.Spec {
	sp := sup.Spec{Strategy: one(d, "strategy", d.strategies)}
	if level == 1 {
		sp.Selector = &sup.Selector{Kind: one(d, "selector", []sup.SelectorKind{sup.SelectLocalFirst, sup.SelectRoundRobin})}
	}
	sp.Intensity = &sup.Intensity{MaxRestarts: rapid.IntRange(0, 4).Draw(d.t, "max"), Within: sup.Of(one(d, "within", []time.Duration{time.Second, 5 * time.Second}))}
	sp.StopOrder = d.stopOrder(sp.Strategy)
	if d.auto && sp.Strategy != sup.SimpleOneForOne {
		sp.AutoShutdown = one(d, "auto", []sup.AutoShutdown{sup.NeverShutdown, sup.AnySignificant, sup.AllSignificant})
	}
	if sp.Strategy == sup.SimpleOneForOne {
		c := d.child("t")
		sp.ChildTemplate = &c
		sp.MaxChildren = rapid.IntRange(0, 3).Draw(d.t, "limit")
	} else {
		ids := slices.Clone(childIDs)
		for range rapid.IntRange(0, 4).Draw(d.t, "children") {
			i := rapid.IntRange(0, len(ids)-1).Draw(d.t, "id")
			sp.Children = append(sp.Children, d.member(ids[i], level))
			ids = slices.Delete(ids, i, i+1)
		}
	}
	return sp
}

// stopOrder picks a stop order, unless the strategy determines it (S13).
func (d *draw) stopOrder(s sup.Strategy) sup.StopOrder {
	if s == sup.OneForOne && d.chance("stop together", 30) {
		return sup.StopTogether
	}
	return ""
}

// member draws a child, perhaps a supervisor, of a supervisor of that level.
func (d *draw) member(id sup.ChildID, level int) sup.ChildSpec {
	if level >= d.levels || !d.chance("supervisor", 40) {
		return d.child(id)
	}
	sp := d.manifest(level + 1)
	c := sup.ChildSpec{ID: id, Restart: one(d, "restart", restarts), Significant: d.chance("significant", 40), Supervisor: &sp}
	return c.WithDefaults()
}

func (d *draw) child(id sup.ChildID) sup.ChildSpec {
	c := sup.ChildSpec{ID: id, Behavior: "exec", Restart: one(d, "restart", restarts)}
	if d.chance("pinned", 10) {
		c.Selector = &sup.Selector{Kind: sup.SelectNode, Node: one(d, "node", nodeNames)}
	}
	if d.chance("bound", 10) {
		c.Require = map[string]string{"zone": one(d, "zone", []string{"a", "b"})}
	}
	if d.chance("limited", 10) {
		c.MaxPerNode = rapid.IntRange(1, 2).Draw(d.t, "most")
	}
	c.Significant = d.chance("significant", 40)
	if c.Restart != sup.Temporary && d.chance("backoff", 20) {
		c.Backoff = &sup.Backoff{}
	}
	return c.WithDefaults()
}
