package leader

import (
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// maxReasons bounds the nodes whose reasons a refusal lists.
const maxReasons = 64

// entryPlan fills one entry with placements. It updates loads and round-robin cursors after each,
// as Apply will, so that later placements in the entry take earlier ones into account.
type entryPlan struct {
	m           *Machine
	proposal    *proposal // nil, like entry, if the plan only looks up candidates
	entry       *fsm.Entry
	size        int                              // estimated size of the encoded entry
	classes     map[class]*choice                // the candidates of each class that was looked up
	choices     []*choice                        // the values of classes, in a deterministic order
	replicas    map[sup.Key]map[sup.NodeName]int // see withReplicas
	countsByTag map[sup.Name]map[string]int      // each supervisor's children, by the value of its spread tag

	firstChildren map[sup.Name]sup.ChildID // see startsFirst
	share         int                      // see hasRoomForFirst; 0 until it is computed
}

// class identifies children that have the same eligible nodes (S28).
type class struct {
	constraints string       // see fsm.State.PlacementClass
	pin         sup.NodeName // the node of a pinned child
}

// choice holds the candidate nodes for a class.
type choice struct {
	eligible []sup.Candidate // sorted by name
	problem  *sup.Problem    // set if no node is eligible and none is expected to become so
	summary  string          // the problem in one line

	expectsNode  bool // the leader is waiting for a node that would be eligible; see expectsNodeFor
	onlyReturned bool // all eligible nodes have registered during that wait
}

func (w *entryPlan) full() bool {
	return len(w.entry.Placements)+len(w.entry.Unplaced) >= w.m.entryBudget() || w.size >= MaxEntryBytes
}

// placeIfDue places a child that wants a node, unless its placement is already proposed or it must
// still wait.
func (w *entryPlan) placeIfDue(c *fsm.Child) {
	if !c.Wants || w.m.placer.placing[c.Key] != nil {
		return
	}
	if c.NotBefore > w.m.clusterTime() { // the restart backoff has not ended (S20)
		w.m.placer.rescanAt = min(w.m.placer.rescanAt, w.m.instantOf(c.NotBefore))
		return
	}
	w.place(w.m.targetOf(c))
}

// place adds a placement for t to the entry. If no node can take the child, it adds the reason
// instead, unless that reason was already proposed.
func (w *entryPlan) place(t target) {
	m, pl := w.m, &w.m.placer
	key := t.child.Key
	if pl.placing[key] != nil {
		return
	}
	pl.releaseClaim(key)
	from := w.choiceFor(t)
	if w.waitsForReturns(t, from) {
		return
	}
	eligible, problem, summary := w.withCapacity(t, from.eligible), from.problem, from.summary
	if len(eligible) == 0 && len(from.eligible) > 0 { // in-flight placements fill the nodes; retry once they commit
		pl.awaitsCommit = true
		return
	}
	if t.child.Suspect != nil {
		eligible = m.agentsFirst(eligible)
	}
	var node sup.NodeName
	ok := false
	if t.sel.Kind != sup.SelectCustom {
		node, ok = w.choose(t, eligible)
	} else if len(eligible) > 0 {
		if node, problem = w.chooseCustom(t, withoutAvoided(eligible, m.nodesToAvoid(t.child, eligible))); problem != nil {
			summary = problemLine(problem)
		}
		ok = node != ""
	}
	if ok {
		p := fsm.Placement{Key: key, Node: node, Session: m.members[node].session}
		w.entry.Placements = append(w.entry.Placements, p)
		w.proposal.placed = w.entry.Placements
		w.size += 40 + len(key.Supervisor) + len(key.Child) + len(node)
		pl.placing[key] = t.child
		pl.planned[node]++
		pl.room.Add(t.child, node, 1)
		if t.sel.MovesCursor(node) {
			pl.cursors[key.Supervisor] = node
		}
		w.addLoad(node)
		w.countReplica(t, p)
		w.countSpread(t, node)
		return
	}
	if among, ok := t.child.NeedsRoom(); ok && !t.predicted {
		pl.full[among] = true
	}
	if t.predicted || problem == nil || pl.proposedReason[key] == summary {
		return
	}
	u := fsm.Unplaceable{Key: key, Problem: *problem, Seat: t.child.Seat}
	if problem.Detail == "" {
		u.Problem.Detail = unplaceableDetail(key, problem.Reasons)
	}
	w.entry.Unplaced = append(w.entry.Unplaced, u)
	w.proposal.unplaced = append(w.proposal.unplaced, key)
	w.size += 128 + 2*(len(key.Supervisor)+len(key.Child)) + 3*len(summary)
	pl.proposedReason[key] = summary
}

// choose picks one of the eligible nodes with a built-in selector.
func (w *entryPlan) choose(t target, eligible []sup.Candidate) (sup.NodeName, bool) {
	m := w.m
	if to := t.child.Toward; to != "" && slices.ContainsFunc(eligible, func(c sup.Candidate) bool { return c.Name == to }) {
		return to, true
	}
	lacking := m.lackImage(t, eligible)
	eligible = withoutAvoided(w.withoutSelf(t, eligible), m.nodesToAvoid(t.child, eligible))
	eligible = withoutAvoided(eligible, lacking)
	if t.spread != "" && !namesEligibleNode(t.sel, eligible) {
		eligible = w.spread(t, eligible)
	}
	if t.sel.Spreads() {
		eligible = w.withReplicas(t.child, eligible)
	}
	cursor, ok := m.placer.cursors[t.child.Key.Supervisor]
	if !ok {
		cursor = m.st.Cursor(t.child.Key.Supervisor)
	}
	var draw uint64
	if m.cfg.Draw != nil && (t.sel.Kind == sup.SelectRandom || t.sel.Fallback == sup.SelectRandom) {
		draw = m.cfg.Draw()
	}
	return sup.Choose(t.sel, m.withFreeMemory(t.child, eligible), t.home, cursor, draw)
}

// lackImage returns the nodes on which a child that has lost its node would wait for a pull (S29). Other
// children do not avoid them, because the reports of a new image lag behind its pulls.
func (m *Machine) lackImage(t target, eligible []sup.Candidate) []sup.NodeName {
	if m.cfg.LackImage == nil || t.child.LastNode == "" || namesEligibleNode(t.sel, eligible) {
		return nil
	}
	if _, stays := findCandidate(eligible, t.child.LastNode); !stays {
		for _, source := range t.child.Spec.Images() {
			return m.cfg.LackImage(source.Image)
		}
	}
	return nil
}

// withCapacity leaves out the nodes that the placements under way will fill.
func (w *entryPlan) withCapacity(t target, eligible []sup.Candidate) []sup.Candidate {
	if _, ok := t.child.NeedsRoom(); !ok {
		return eligible
	}
	return slices.DeleteFunc(slices.Clone(eligible), func(c sup.Candidate) bool {
		return w.m.st.NoRoom(t.child, c.Name, &w.m.placer.room) != ""
	})
}

// agentsFirst excludes servers unless no agent is eligible, because a suspect may crash its node
// (S46).
func (m *Machine) agentsFirst(eligible []sup.Candidate) []sup.Candidate {
	agents := slices.DeleteFunc(slices.Clone(eligible), func(c sup.Candidate) bool { return m.st.Node(c.Name).Voter })
	if len(agents) == 0 {
		return eligible
	}
	return agents
}

// namesEligibleNode reports whether a selector names one of the eligible nodes. That node then
// takes precedence over spreading.
func namesEligibleNode(sel sup.Selector, eligible []sup.Candidate) bool {
	return sel.Kind == sup.SelectNode && slices.ContainsFunc(eligible, func(c sup.Candidate) bool { return c.Name == sel.Node })
}

// spread keeps the nodes whose value of the spread tag has the fewest of the supervisor's children
// (S29).
func (w *entryPlan) spread(t target, eligible []sup.Candidate) []sup.Candidate {
	of := t.child.Key.Supervisor
	counts := w.countsByTag[of]
	if counts == nil {
		counts = map[string]int{}
		for n := range w.m.st.Nodes() {
			value, _ := n.Tag(t.spread)
			counts[value] += w.m.st.CountOf(of, n.Name) + w.m.placer.room.CountOf(of, n.Name)
		}
		if w.countsByTag == nil {
			w.countsByTag = map[sup.Name]map[string]int{}
		}
		w.countsByTag[of] = counts
	}
	eligible = slices.Clone(eligible)
	for i := range eligible {
		value, tagged := w.m.st.Node(eligible[i].Name).Tag(t.spread)
		eligible[i].Tagged, eligible[i].Sharing = tagged, counts[value]
	}
	return sup.Spread(eligible)
}

// countSpread counts a slot towards its node's value of the spread tag.
func (w *entryPlan) countSpread(t target, n sup.NodeName) {
	if counts := w.countsByTag[t.child.Key.Supervisor]; counts != nil {
		value, _ := w.m.st.Node(n).Tag(t.spread)
		counts[value]++
	}
}

// withoutAvoided leaves out the nodes to avoid, unless no other one is left (S18, S25).
func withoutAvoided(eligible []sup.Candidate, avoid []sup.NodeName) []sup.Candidate {
	avoided := func(c sup.Candidate) bool { return slices.Contains(avoid, c.Name) }
	if !slices.ContainsFunc(avoid, func(n sup.NodeName) bool { _, ok := findCandidate(eligible, n); return ok }) {
		return eligible
	}
	if rest := slices.DeleteFunc(slices.Clone(eligible), avoided); len(rest) > 0 {
		return rest
	}
	return eligible
}

// findCandidate searches candidates, which are sorted by name.
func findCandidate(eligible []sup.Candidate, n sup.NodeName) (int, bool) {
	return slices.BinarySearchFunc(eligible, n, func(c sup.Candidate, n sup.NodeName) int {
		return strings.Compare(string(c.Name), string(n))
	})
}

// addLoad adds a slot to a node's load in every class.
func (w *entryPlan) addLoad(n sup.NodeName) {
	for _, c := range w.choices {
		if i, ok := findCandidate(c.eligible, n); ok {
			c.eligible[i].Children++
		}
	}
}

func (w *entryPlan) choiceFor(t target) *choice {
	k := class{constraints: w.m.st.PlacementClass(t.child)}
	if t.sel.Pinned() {
		k.pin = t.sel.Node
	}
	c := w.classes[k]
	if c == nil {
		c = w.m.findCandidates(t, k)
		if pinnedAndPresent := k.pin != "" && len(c.eligible) > 0; !pinnedAndPresent && w.m.expectsNodeFor(t.child) {
			c.expectsNode, c.onlyReturned = true, w.m.allReturned(c.eligible)
		}
		w.classes[k] = c
		w.choices = append(w.choices, c)
	}
	return c
}

// findCandidates lists the nodes eligible for a class. It reports no problem while a live node is
// merely disconnected or restarting, because that node will either return or be declared dead.
func (m *Machine) findCandidates(t target, k class) *choice {
	c, behavior := &choice{}, t.child.Spec.Behavior
	if k.pin == "" && m.awaitsNodes() {
		return c
	}
	var reasons []sup.NodeReason
	var nonePlanned fsm.Planned // withCapacity counts them
	silent, restarting, live, withBehavior := false, false, 0, 0
	if n := m.st.Node(k.pin); n != nil && m.isCandidate(m.syncMember(n)) &&
		m.st.Ineligible(t.child, n)+m.st.NoRoom(t.child, n.Name, &nonePlanned) == "" {
		c.eligible = []sup.Candidate{{Name: n.Name, Children: m.st.CountOn(n.Name) + m.placer.planned[n.Name]}}
		return c // a per-node set has a class for each node, so a scan would be quadratic
	}
	for n := range m.st.Nodes() {
		v := m.syncMember(n)
		if n.Live() {
			live++
			if _, ok := slices.BinarySearch(n.Behaviors, behavior); ok && (k.pin == "" || k.pin == n.Name) {
				withBehavior++
			}
		}
		if t.child.Spec.PerNode && n.Name != k.pin {
			continue
		}
		why := m.st.Ineligible(t.child, n)
		if why == "" {
			why = m.st.NoRoom(t.child, n.Name, &nonePlanned)
		}
		switch {
		case why == "" && m.isCandidate(v):
			c.eligible = append(c.eligible, sup.Candidate{Name: n.Name, Children: m.st.CountOn(n.Name) + m.placer.planned[n.Name]})
			continue
		case why == "" && v.down:
			why = "is being declared down"
		case why == "" && v.leaving:
			why = "draining"
		case why == "" && v.restarting:
			restarting, why = true, "restarting"
		case why == "":
			silent, why = true, "not connected to the leader"
		}
		reasons = append(reasons, sup.NodeReason{Node: n.Name, Reason: why})
	}
	othersMayConnect := silent && len(c.eligible) > 0 && k.pin == ""
	if settled := m.start + 2*m.st.Lease().H; othersMayConnect && m.now < settled {
		// Nodes reconnect to a new leader one by one. Avoid placing everything on the first.
		m.placer.rescanAt = min(m.placer.rescanAt, settled)
		return &choice{}
	}
	pinLive := false
	if n := m.st.Node(k.pin); n != nil {
		pinLive = n.Live()
	}
	switch {
	case len(c.eligible) > 0, silent, restarting, live == 0 && m.now < m.earliestTimeout:
		return c
	case withBehavior == 0 && live > 0 && (k.pin == "" || pinLive):
		who := "no live node has"
		if k.pin != "" {
			who = fmt.Sprintf("node %s does not have", k.pin)
		}
		c.problem = &sup.Problem{Code: sup.CodeBehaviorNotFound, Behavior: behavior, Node: k.pin,
			Detail: fmt.Sprintf("%s behavior %q: %s", who, behavior, sup.WhereIsBehavior(behavior))}
	default:
		if k.pin != "" && m.st.Node(k.pin) == nil {
			reasons = append(reasons, sup.NodeReason{
				Node: k.pin, Reason: "the child is pinned to it, and no node of this name has ever joined",
			})
			slices.SortFunc(reasons, func(a, b sup.NodeReason) int { return strings.Compare(string(a.Node), string(b.Node)) })
		}
		c.problem = &sup.Problem{Code: sup.CodeNoAvailableNode, Reasons: reasons[:min(len(reasons), maxReasons)]}
	}
	c.summary = problemLine(c.problem)
	return c
}

// unplaceableDetail names the child that cannot be placed and gives each node's reason.
func unplaceableDetail(k sup.Key, reasons []sup.NodeReason) string {
	var b strings.Builder
	fmt.Fprintf(&b, "no node can take child %q of supervisor %q now", k.Child, k.Supervisor)
	between := ": "
	for _, r := range reasons {
		if b.Len() > fsm.MaxDetail/2 {
			b.WriteString("; further nodes omitted")
			break
		}
		b.WriteString(between + string(r.Node) + ": " + r.Reason)
		between = "; "
	}
	return b.String()
}

// problemLine is a problem in one line.
func problemLine(p *sup.Problem) string {
	var b strings.Builder
	b.WriteString(p.Error())
	for _, r := range p.Reasons {
		fmt.Fprintf(&b, "; %s: %s", r.Node, r.Reason)
	}
	return b.String()
}
