package leader

import (
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// MaxSelecting limits concurrent custom selector calls. Each supervisor has at most one.
	MaxSelecting = 64
	// selectorRetryDelay is the retry delay after a custom selector finds no node.
	selectorRetryDelay = int64(5 * sup.Duration(1e9))
)

// selectorCalls tracks custom selector calls (S29), which run concurrently with the state machine.
// Calls for one supervisor are sequential, so that each sees the previous placement.
type selectorCalls struct {
	lastID     uint64                     // ID of the latest call
	running    map[sup.Name]selectorCall  // the unanswered call of each supervisor
	chosen     map[sup.Key]selectorResult // results that are not yet proposed
	backlogged bool                       // other children wait for a call to return
}

// selectorCall is a custom selector call for a child. Its result is stale once the child's seat,
// the sequence number of its wait for a node, has changed.
type selectorCall struct {
	id         uint64
	key        sup.Key
	seat       uint64
	candidates []sup.NodeName
}

// selectorResult is the node that a call chose, or the reason that it chose none.
type selectorResult struct {
	selectorCall
	node sup.NodeName
	why  string
}

func newSelectorCalls() selectorCalls {
	return selectorCalls{running: map[sup.Name]selectorCall{}, chosen: map[sup.Key]selectorResult{}}
}

// hasSelector reports whether this leader's program has the selector.
func (m *Machine) hasSelector(name string) bool {
	return m.cfg.HasSelector != nil && m.cfg.HasSelector(name)
}

// chooseCustom returns the node that a child's custom selector chose, and calls the selector if
// there is no result yet. If it returns neither a node nor a problem, the child waits for the call.
func (w *entryPlan) chooseCustom(t target, eligible []sup.Candidate) (sup.NodeName, *sup.Problem) {
	m, calls, key := w.m, &w.m.placer.selectorCalls, t.child.Key
	switch {
	case t.predicted: // the selector is called once the child is in the state
		return "", nil
	case !m.hasSelector(t.sel.Custom):
		return "", &sup.Problem{Code: sup.CodeSelectorNotRegistered, Selector: t.sel.Custom, Detail: fmt.Sprintf(
			"the leader, %s, has no selector %q: register it in the program of every server", m.cfg.Name, t.sel.Custom)}
	}
	if a, ok := calls.chosen[key]; ok {
		delete(calls.chosen, key)
		if node, problem := m.resolveSelection(a, t, eligible); node != "" || problem != nil {
			return node, problem
		}
	}
	if _, busy := calls.running[key.Supervisor]; busy || len(calls.running) >= MaxSelecting {
		calls.backlogged = true
		return "", nil
	}
	m.requestSelection(t, eligible)
	return "", nil
}

// resolveSelection converts a selector's result to a node or a problem. It returns neither if the result
// is stale.
func (m *Machine) resolveSelection(a selectorResult, t target, eligible []sup.Candidate) (sup.NodeName, *sup.Problem) {
	refused := func(format string, args ...any) (sup.NodeName, *sup.Problem) {
		m.placer.rescanAt = min(m.placer.rescanAt, m.now+selectorRetryDelay)
		return "", &sup.Problem{Code: sup.CodeNoAvailableNode, Selector: t.sel.Custom,
			Detail: fsm.KeptText(fmt.Sprintf("selector %q "+format, append([]any{t.sel.Custom}, args...)...))}
	}
	switch {
	case a.seat != t.child.Seat:
		return "", nil
	case a.why != "":
		return refused("chose no node: %s", a.why)
	case !slices.Contains(a.candidates, a.node):
		return refused("chose node %q, which is not eligible", a.node)
	case !slices.ContainsFunc(eligible, func(c sup.Candidate) bool { return c.Name == a.node }):
		return "", nil
	}
	return a.node, nil
}

// requestSelection starts a call of a child's custom selector.
func (m *Machine) requestSelection(t target, eligible []sup.Candidate) {
	calls := &m.placer.selectorCalls
	calls.lastID++
	q := selectorCall{id: calls.lastID, key: t.child.Key, seat: t.child.Seat}
	ask := Select{ID: q.id, Selector: t.sel.Custom, Key: q.key, Child: sup.SelectorChild{
		Supervisor: q.key.Supervisor, Spec: t.child.Spec.Clone(), LastNode: t.child.LastNode, RestartCount: t.child.RestartCount,
	}}
	ask.Child.Spec.ID = q.key.Child // the spec that replicas share has no ID
	for _, c := range eligible {
		q.candidates = append(q.candidates, c.Name)
		ask.Nodes = append(ask.Nodes, selectorNode(m.st.Node(c.Name), c.Children))
	}
	calls.running[q.key.Supervisor] = q
	m.emit(ask)
}

func selectorNode(n *fsm.Node, children int) sup.SelectorNode {
	return sup.SelectorNode{Name: n.Name, Tags: n.ConfiguredTags(), Children: children, Behaviors: slices.Clone(n.Behaviors)}
}

// selectorAnswered handles the result of a call.
func (m *Machine) selectorAnswered(ev Selected) {
	pl := &m.placer
	q, ok := pl.selectorCalls.running[ev.Key.Supervisor]
	if !ok || q.id != ev.ID {
		return
	}
	delete(pl.selectorCalls.running, ev.Key.Supervisor)
	if pl.selectorCalls.backlogged {
		pl.selectorCalls.backlogged, pl.rescan = false, true
	}
	if c := m.st.Child(q.key); c == nil || !c.Wants || c.Seat != q.seat {
		return
	}
	pl.selectorCalls.chosen[q.key] = selectorResult{selectorCall: q, node: ev.Node, why: ev.Why}
	m.queuePlacement(q.key)
}
