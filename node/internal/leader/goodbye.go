package leader

import (
	"cmp"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// handleGoodbye handles a node's request to leave (P3). Its children move first, and its session ends
// once all exits are reported. Agents resend the request until it is answered.
func (m *Machine) handleGoodbye(s *stream, g *lease.Goodbye) {
	v := m.syncMemberByName(s.node)
	ended := v == nil || !v.hasLiveSession(g.Session)
	if !ended && !v.saidGoodbye {
		v.saidGoodbye = true
		m.holdMoves()
		m.awaitHeartbeats()
	}
	if !ended && g.Within > 0 { // allow one renewal interval for the next scan, and one for the commit
		v.forceAt = max(m.now+g.Within-2*m.st.Lease().H, 1)
		v.halfwayAt = min(cmp.Or(v.halfwayAt, never), m.now+g.Within/2)
		if v.giveUpAt == 0 {
			v.turnWait = max(m.spareTime(v, g.Within), minTurnWait)
			v.giveUpAt = m.now + v.turnWait
		}
	}
	switch {
	case ended && g.Done:
		m.send(s, lease.ToAgent{Farewell: &lease.Farewell{Done: true}})
	case ended:
		m.send(s, lease.ToAgent{Farewell: &lease.Farewell{StopInPlace: "the node's session has ended"}})
	case g.Done && !v.down:
		v.down = true // the node has stopped everything, and gets no more grants (L4)
		m.revokeFastPath(v)
		m.queues.agents = append(m.queues.agents, newItem(fsm.Command{Left: &fsm.Left{Node: v.name, Session: v.session, Why: g.Why}}, s.id))
	case g.Done, v.down, v.leaving:
		// already in progress
	case m.st.Node(v.name).Leaving():
		if d := m.moves.departures[v.name]; d != nil {
			d.stopInPlaceStream = 0 // answer a repeated request again
		}
		m.moves.scanAt = m.now
	default:
		switch available, silent := m.otherTargets(v); {
		case m.sequencesShutdown():
		case !available && silent:
			// A silent node either connects, as after a change of leader, or is declared dead. The
			// agent repeats its request meanwhile.
			return
		case !available:
			m.send(s, lease.ToAgent{Farewell: &lease.Farewell{StopInPlace: "no other node is available to run its children"}})
			return
		}
		v.leaving = true
		m.queues.agents = append(m.queues.agents,
			newItem(fsm.Command{Leave: &fsm.Leave{Node: v.name, Session: v.session, Paced: true}}, s.id))
		m.moves.scanAt = m.now
	}
}

// minTurnWait is how long the replicas of a leaving node wait for a sibling although it has no time to spare.
const minTurnWait = 30e9

// spareTime returns the part of a leaving node's time that is not meant for the stops of its children. Like the
// agent, it does not count the general default, which applies to actors.
func (m *Machine) spareTime(v *member, within int64) int64 {
	for c := range m.st.On(v.name) {
		switch timeout := c.ShutdownTimeout(); {
		case timeout < 0 || int64(timeout) >= within:
			return 0
		case timeout > sup.DefaultShutdownTimeout:
			within -= int64(timeout)
		}
	}
	return within
}

// otherTargets reports whether a node other than v can take children, and whether a currently
// silent node could once it responds.
func (m *Machine) otherTargets(v *member) (available, silent bool) {
	for n := range m.st.Nodes() {
		if n.Name == v.name || n.Status != fsm.MemberUp {
			continue
		}
		w := m.syncMember(n)
		available = available || m.isCandidate(w)
		silent = silent || !m.isCandidate(w) && !w.down && !w.leaving
	}
	return available, silent
}

// leftApplied tells the agent that its session has ended and it may exit.
func (m *Machine) leftApplied(l *fsm.Left) {
	if v := m.members[l.Node]; v != nil && v.stream != nil {
		m.send(v.stream, lease.ToAgent{Farewell: &lease.Farewell{Done: true}})
	}
}
