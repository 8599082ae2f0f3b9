package leader

import (
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// A stop waits for the processes that survive a command's main process. In a shutdown, that wait must
// take no time that later children need (P4). They can be on any leaving node, so the leader decides.

const (
	// waitCheckEvery is the interval of checkWaits while a leaving node has commands.
	waitCheckEvery = int64(100 * time.Millisecond)
	// waitMargin covers that interval, the kill, and the messages that lead to the next stop.
	waitMargin = int64(500 * time.Millisecond)
	// maxStopSteps bounds the stop order that is followed in one tree. Later children count as endless.
	maxStopSteps = 64
	// endlessStop is longer than any shutdown, and can be added up without overflow.
	endlessStop = int64(365 * 24 * time.Hour)
)

// scheduleWaitCheck schedules checkWaits if a leaving node still has commands.
func (m *Machine) scheduleWaitCheck(v *member) {
	for c := range m.st.On(v.name) {
		if c.Spec.Behavior == sup.ExecBehavior && v.hasYetToStop(c) {
			m.shutdown.waitCheckAt = min(m.shutdown.waitCheckAt, m.now+waitCheckEvery)
			return
		}
	}
}

// checkWaits ends the waits whose time later children need. Each check repeats its orders, so a lost one
// does no harm.
func (m *Machine) checkWaits() {
	if m.now < m.shutdown.waitCheckAt {
		return
	}
	m.shutdown.waitCheckAt = never
	plan := m.planStops()
	for _, own := range plan {
		m.scheduleWaitCheck(own.member)
		var ends []lease.Held
		for _, c := range own.stopping {
			suffers := func(n *leavingNode) bool { return n.isShortOfTime(m.now, c) }
			if slices.ContainsFunc(plan, suffers) {
				ends = append(ends, lease.Held{Key: c.Key, Inc: c.Inc})
			}
		}
		if own.connected() {
			for batch := range slices.Chunk(ends, lease.MaxBatch) {
				m.send(own.stream, lease.ToAgent{EndWaits: batch})
			}
		}
	}
}

// leavingNode describes the stops that remain on a leaving node.
type leavingNode struct {
	*member
	stopping []*fsm.Child // the commands that have been told to stop
	// needs has, for each tree with later children here, the time from the end of the current stops to
	// the end of the last of those children.
	needs map[sup.Name]int64
	// moveTime is the longest timeout of the later children that move concurrently. needs omits their time.
	moveTime int64
}

// isShortOfTime reports whether the node needs all its remaining time for the children that stop after c.
func (n *leavingNode) isShortOfTime(now Instant, c *fsm.Child) bool {
	tree := treeOf(c.Key)
	need, sharesTree := n.needs[tree]
	if !sharesTree && c.Node != n.name {
		return false
	}
	if !n.stopsInPlace() { // the unmovable children of all trees stop only after the moves
		var longest int64
		for other, d := range n.needs { // any order: a maximum
			if other != tree {
				longest = max(longest, d)
			}
		}
		need += n.moveTime + longest
	}
	return need > 0 && now+need+waitMargin >= n.killAt
}

// planStops returns the remaining stops of the nodes that have announced a deadline.
func (m *Machine) planStops() (plan []*leavingNode) {
	later := map[sup.Name]map[sup.Key]*leavingNode{}
	choices := &entryPlan{m: m, classes: map[class]*choice{}}
	for node := range m.st.Nodes() {
		v := m.syncMember(node)
		if v.killAt == 0 || v.down {
			continue
		}
		n := &leavingNode{member: v, needs: map[sup.Name]int64{}}
		plan = append(plan, n)
		for c := range m.st.On(v.name) {
			switch tree := treeOf(c.Key); {
			case !v.hasYetToStop(c):
			case m.wasToldToStop(c):
				if c.Spec.Behavior == sup.ExecBehavior {
					n.stopping = append(n.stopping, c)
				}
			case m.movesConcurrently(choices, v, c):
				n.moveTime = max(n.moveTime, stopTime(c))
				n.needs[tree] = 0 // a replica may await the turn of one on another node
			default:
				if later[tree] == nil {
					later[tree] = map[sup.Key]*leavingNode{}
				}
				later[tree][c.Key] = n
			}
		}
	}
	for tree, children := range later { // any order: the trees are independent
		m.followStopOrder(tree, children)
	}
	return plan
}

func (m *Machine) wasToldToStop(c *fsm.Child) bool {
	o := m.moves.open[c.Key]
	return c.Phase == fsm.Stopping || o != nil && o.inc == c.Inc || m.shutdown.awaited[treeOf(c.Key)][c.Key]
}

// movesConcurrently reports whether a child will move off its node regardless of the stop order.
func (m *Machine) movesConcurrently(choices *entryPlan, v *member, c *fsm.Child) bool {
	d := m.moves.departures[v.name]
	if d == nil || v.stopsInPlace() || c.Unmovable || !m.st.Moves(c).Now {
		return false
	}
	isNeeded := d.needed[sup.Key{Supervisor: c.Key.Supervisor, Child: c.Spec.ManifestID()}]
	if isNeeded || m.st.Supervisor(c.Key.Supervisor).Spec.Strategy.InOrder() {
		return false
	}
	targets := choices.choiceFor(m.targetOf(c))
	return targets.problem == nil && len(targets.eligible) > 0
}

// stopTime returns the time to reserve for the stop of a child.
func stopTime(c *fsm.Child) int64 {
	if c.StopTimeout() < 0 {
		return endlessStop
	}
	return min(int64(c.StopTimeout()), endlessStop)
}

// followStopOrder adds up the timeouts of a tree's later children, and records the needs of their nodes.
// It removes the children from later.
func (m *Machine) followStopOrder(tree sup.Name, later map[sup.Key]*leavingNode) {
	remains := func(c *fsm.Child) bool { return later[c.Key] != nil }
	var elapsed int64
	for step := 0; step < maxStopSteps && len(later) > 0; step++ {
		begin := elapsed
		for _, c := range m.st.NextToStop(tree, remains) {
			timeout := stopTime(c)
			needs := later[c.Key].needs
			needs[tree] = max(needs[tree], begin+timeout)
			elapsed = max(elapsed, begin+timeout)
			delete(later, c.Key)
		}
	}
	for _, n := range later { // any order: each gets the same value
		n.needs[tree] = endlessStop
	}
}
