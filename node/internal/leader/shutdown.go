package leader

import (
	"cmp"
	"maps"
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// shutdown stops the children that leaving nodes cannot hand over, in stop order across those nodes
// (P4). The stops are not committed: Left frees the slots, so that groups later restart in order.
// A new leader repeats the sequence, and agents immediately confirm what has already stopped.
type shutdown struct {
	holdUntil Instant // moves of ordered children wait until then for more nodes to leave
	repeatAt  Instant // when repeatShutdown must next run, or never
	resigning bool    // see Resigning
	// awaited has the children that are currently stopping, by top-level supervisor.
	awaited map[sup.Name]map[sup.Key]bool
}

// Resigning announces that the leader's own node will leave once it has transferred leadership.
type Resigning struct{}

func (Resigning) leaderEvent() {}

// sequencesShutdown reports whether the leader sequences in-place stops, which all agents must support.
func (m *Machine) sequencesShutdown() bool {
	return m.cfg.OrderedShutdown && feature.OrderedShutdown.In(m.st.Version())
}

// holdMoves gives nodes that were signalled together time to announce it. Otherwise the first would
// move its children, out of order, to nodes that are about to leave.
func (m *Machine) holdMoves() {
	if m.now >= m.shutdown.holdUntil {
		m.shutdown.holdUntil = m.now + m.st.Lease().H/5
	}
}

// targetSettledAt returns when some node that can take children will have had time to announce that
// it leaves too, or 0 if there is no such node.
func (m *Machine) targetSettledAt() (at Instant) {
	for n := range m.st.Nodes() {
		if v := m.syncMember(n); n.Status == fsm.MemberUp && m.isCandidate(v) {
			since := v.stream.openedAt
			if m.shutdown.resigning && n.Name == m.cfg.Name {
				since = m.now
			}
			at = min(cmp.Or(at, never), since+m.st.Lease().H/5)
		}
	}
	return at
}

// skipsMoves reports whether a leaving node's children must not be moved now.
func (m *Machine) skipsMoves(v *member) bool {
	if !m.sequencesShutdown() || !v.leaving && !m.st.Node(v.name).Leaving() {
		return false
	}
	if available, silent := m.otherTargets(v); !available && !silent || v.stopped != nil {
		if v.stopped == nil && m.awaitsRuns(v) {
			next := m.now + m.st.Lease().H/5
			m.moves.scheduleScan(next)
			m.shutdown.repeatAt = min(m.shutdown.repeatAt, next) // tells the agent of a ShutdownCluster
			return true
		}
		m.beginStopInPlace(v)
		return true
	}
	if !v.saidGoodbye { // the agent must be told of a ShutdownCluster, or has yet to reach this leader
		m.shutdown.repeatAt = min(m.shutdown.repeatAt, m.now+m.st.Lease().H)
	}
	if until := max(m.shutdown.holdUntil, m.targetSettledAt()); m.now < until {
		for c := range m.st.On(v.name) {
			if m.st.HasStopOrder(c) {
				m.moves.scheduleScan(until)
				return true
			}
		}
	}
	return false
}

// awaitsJobs reports whether a leaving node's jobs may keep running. They get half of its time, and
// more as long as its children could still be stopped one after another.
func (m *Machine) awaitsJobs(v *member) bool {
	if v.halfwayAt == 0 || m.now < v.halfwayAt {
		return true
	}
	left := v.forceAt - m.now
	for c := range m.st.On(v.name) {
		if c.Schedule != nil { // runs have no stop order, and the agent reserves the time to stop them
			continue
		}
		timeout := int64(c.StopTimeout())
		if timeout < 0 || timeout >= left {
			return false
		}
		left -= timeout
	}
	return true
}

func (m *Machine) beginStopInPlace(v *member) {
	if v.stopped == nil {
		v.stopped, m.shutdown.repeatAt = map[sup.Key]sup.Incarnation{}, m.now
	}
}

// repeatShutdown derives all outstanding in-place stops from the state, once per renewal interval
// while nodes are leaving.
func (m *Machine) repeatShutdown() {
	s := &m.shutdown
	if m.now < s.repeatAt {
		return
	}
	s.repeatAt, s.awaited = never, map[sup.Name]map[sup.Key]bool{}
	for n := range m.st.Nodes() {
		v := m.syncMember(n)
		if !n.Leaving() && v.stopped == nil {
			continue
		}
		s.repeatAt = m.now + m.st.Lease().H
		if v.connected() && !v.saidGoodbye && !v.restarting {
			m.send(v.stream, lease.ToAgent{Shutdown: new(v.session)})
		}
		if v.stopped != nil {
			for c := range m.st.On(n.Name) {
				if v.departs(c) {
					s.awaited[fsm.TopLevel(c.Key.Supervisor)] = nil
				}
			}
		}
	}
	m.stopNext(slices.Sorted(maps.Keys(s.awaited)))
}

// mustStopInPlace reports whether the node has begun its in-place stops, and has yet to confirm that of c.
func (v *member) mustStopInPlace(c *fsm.Child) bool {
	hasBegun := v.stopped != nil && !v.down
	return hasBegun && v.session == c.Session && v.stopped[c.Key] != c.Inc && v.departs(c)
}

// stopNext orders the next in-place stops in each of the given supervision trees.
func (m *Machine) stopNext(trees []sup.Name) {
	remains := func(c *fsm.Child) bool {
		v := m.members[c.Node]
		return v != nil && v.mustStopInPlace(c)
	}
	stops := map[sup.NodeName][]lease.Stop{}
	for _, tree := range trees {
		awaited := map[sup.Key]bool{}
		for _, c := range m.st.NextToStop(tree, remains) {
			awaited[c.Key] = true
			stops[c.Node] = append(stops[c.Node],
				lease.Stop{Session: c.Session, Key: c.Key, Inc: c.Inc, Timeout: int64(c.StopTimeout()), InPlace: true})
		}
		m.shutdown.awaited[tree] = awaited
	}
	for _, n := range slices.Sorted(maps.Keys(stops)) {
		if v := m.members[n]; v.connected() {
			for batch := range slices.Chunk(stops[n], lease.MaxBatch) {
				m.send(v.stream, lease.ToAgent{Stops: batch})
			}
		}
	}
}

// stoppedInPlace takes an agent's confirmations and continues in the trees that were waiting for them.
func (m *Machine) stoppedInPlace(s *stream, stopped []lease.Held) {
	v := m.syncMemberByName(s.node)
	if v == nil || v.stopped == nil {
		return
	}
	var trees []sup.Name
	for _, h := range stopped {
		if c := m.st.Child(h.Key); c == nil || c.Inc != h.Inc || c.Node != v.name {
			continue
		}
		v.stopped[h.Key] = h.Inc
		if awaited := m.shutdown.awaited[fsm.TopLevel(h.Key.Supervisor)]; awaited[h.Key] {
			if delete(awaited, h.Key); len(awaited) == 0 {
				trees = append(trees, fsm.TopLevel(h.Key.Supervisor))
			}
		}
	}
	m.stopNext(trees)
}
