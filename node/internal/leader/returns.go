package leader

import (
	"cmp"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// returnWait keeps the first of several nodes that return together from getting every child that had no node
// (S59a). After a full outage, coldStart does that instead.
type returnWait struct {
	until    Instant
	returned map[sup.NodeName]bool // the nodes that have registered during the wait
	awaited  map[sup.NodeName]bool // those that were lost at about the same time as the first of them
}

func (r *returnWait) isActive(now Instant) bool { return now < r.until && len(r.awaited) > 0 }

// lostTogether is the most leases between the losses of two nodes that are expected to return together.
const lostTogether = 2

// lostAt returns the wall time at which a node's last session ended. It is 0 if the node is new, or if
// that session has not ended yet.
func lostAt(n *fsm.Node) int64 {
	if n == nil || n.Live() {
		return 0
	}
	return n.Since
}

// noteReturn records that a node has registered again. lost is its lostAt from before that.
func (m *Machine) noteReturn(n *fsm.Node, lost int64) {
	r, ttl := &m.returns, m.st.Lease().TTL
	isColdStart := m.recovering() && !m.precedesOutage(lost) // which does not wait for nodes that had gone earlier
	if isColdStart || n.Drained {
		return
	}
	if r.isActive(m.now) {
		r.returned[n.Name] = true
		delete(r.awaited, n.Name)
		return
	}
	now := n.Since
	lost = cmp.Or(lost, now)
	awaited := map[sup.NodeName]bool{}
	for other := range m.st.Nodes() {
		apart := cmp.Or(lostAt(other), now) - lost
		if m.isAbsent(other) && max(apart, -apart) <= lostTogether*ttl {
			awaited[other.Name] = true
		}
	}
	if len(awaited) > 0 {
		*r = returnWait{until: m.now + ttl, returned: map[sup.NodeName]bool{n.Name: true}, awaited: awaited}
	}
}

// isAbsent reports whether a node is out of contact, and would take children if it returned.
func (m *Machine) isAbsent(n *fsm.Node) bool {
	v := m.members[n.Name]
	return !n.Drained && (v == nil || !v.connected())
}

// expectsNodeFor reports whether the leader is waiting for a node that could run c, under S59 or S59a.
func (m *Machine) expectsNodeFor(c *fsm.Child) bool {
	coldStart := m.awaitsNodes()
	if !coldStart && !m.returns.isActive(m.now) {
		return false
	}
	for n := range m.st.Nodes() {
		if !coldStart && !m.returns.awaited[n.Name] || !m.isAbsent(n) {
			continue
		}
		returned := *n
		returned.Status = fsm.MemberUp
		if m.st.Ineligible(c, &returned) == "" {
			return true
		}
	}
	return false
}

// waitsForReturns reports whether the leader should neither place t nor report it as unplaceable yet.
func (w *entryPlan) waitsForReturns(t target, from *choice) bool {
	m, c := w.m, t.child
	if !from.expectsNode {
		return false
	}
	var waits bool
	if len(from.eligible) == 0 {
		waits = c.Swap != nil || c.Part == fsm.PartStarts // a report would revert its update
	} else {
		mayWait := from.onlyReturned && !namesEligibleNode(t.sel, from.eligible)
		waits = mayWait && !(w.startsFirst(c) && w.hasRoomForFirst(from.eligible))
	}
	if waits && m.returns.isActive(m.now) { // awaitsNodes sets the timer of a cold start
		m.placer.rescanAt = min(m.placer.rescanAt, m.returns.until)
	}
	return waits
}

// allReturned reports whether all candidates have registered during the wait, so that their children had no node.
// That holds for a renewal interval beyond the wait, in which those children are placed.
func (m *Machine) allReturned(candidates []sup.Candidate) bool {
	stayed := func(c sup.Candidate) bool { return !m.returns.returned[c.Name] }
	return m.now < m.returns.until+m.st.Lease().H && !slices.ContainsFunc(candidates, stayed)
}

// hasRoomForFirst reports whether a candidate has less than its share of the children that the returning nodes are to
// run. Otherwise the first node would get all apps that have only one child.
func (w *entryPlan) hasRoomForFirst(candidates []sup.Candidate) bool {
	if w.share == 0 {
		st, r, children := w.m.st, &w.m.returns, 0
		for range st.Wanting() {
			children++
		}
		for n := range r.returned { // any order: a sum
			children += st.CountOn(n)
		}
		nodes := max(len(r.returned)+len(r.awaited), 1)
		w.share = max((children+nodes-1)/nodes, 1)
	}
	return slices.ContainsFunc(candidates, func(c sup.Candidate) bool { return c.Children < w.share })
}

// startsFirst reports whether c is the first replica of its set, or the first child of its supervisor. Those do not
// wait for other nodes, so that every app serves as early as it can.
func (w *entryPlan) startsFirst(c *fsm.Child) bool {
	if set := c.Spec.ReplicaOf; set != "" {
		return c.Key.Child == set+".1"
	}
	first, known := w.firstChildren[c.Key.Supervisor]
	if !known {
		first = c.Key.Child // if the supervisor is only predicted
		if listed, _ := w.m.st.Children(c.Key.Supervisor, "", 1, nil); len(listed) > 0 {
			first = listed[0].ID
		}
		if w.firstChildren == nil {
			w.firstChildren = map[sup.Name]sup.ChildID{}
		}
		w.firstChildren[c.Key.Supervisor] = first
	}
	return first == c.Key.Child
}
