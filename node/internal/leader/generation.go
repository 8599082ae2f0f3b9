package leader

import (
	"slices"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// generation is the leader's state for generation changes (protocol.md, Restore and recovery).
type generation struct {
	current   uint64                // the state's generation at the last step
	since     Instant               // when this leader first saw that generation
	wanted    uint64                // grants and Welcomes wait until the state has this generation
	welcomed  map[sup.NodeName]bool // nodes that learned the current generation from this leader
	releasing bool                  // a Released is queued or proposed
}

// bumpIfForeign proposes a Bump if an agent has seen a generation that this state cannot have
// issued. The state was then restored or recovered from an older copy, and unknown incarnations may
// exist.
//
// An equal generation is foreign in two cases. Either the agent holds a session that this state
// never issued (sessions are announced only after they commit, so the leader knows them all), or
// the state is Held and the agent neither registered in this generation nor learned it from this
// leader. If it learned it from a previous leader, the mistake only extends the hold.
func (m *Machine) bumpIfForeign(h *lease.Hello) {
	g, want := m.st.Gen(), uint64(0)
	n := m.st.Node(h.Node)
	switch seen := max(h.Gen, h.Session.Gen); {
	case seen > g:
		want = seen + 1
	case seen < g:
	case holdsUnknownSession(h, n) && !m.holdsRemovedSession(h):
		want = g + 1
	case m.st.Held() && !m.gen.welcomed[h.Node] && (n == nil || n.Session.Gen < g):
		want = g + 1
	}
	if want > m.gen.wanted {
		m.gen.wanted = want
		if !m.mutant(BumpKeepsFastPath) {
			m.revokeAllFastPaths()
		}
		m.queues.own = append(m.queues.own, newItem(fsm.Command{Bump: &fsm.Bump{Gen: want}}, 0))
	}
}

// holdsUnknownSession reports whether an agent holds a session that is newer than any in its node's
// record n, which may be nil.
func holdsUnknownSession(h *lease.Hello, n *fsm.Node) bool {
	return !h.Session.IsZero() && (n == nil || n.Session.Less(h.Session))
}

// holdsRemovedSession reports whether an agent holds a session that this state gave to a node which
// was removed since.
func (m *Machine) holdsRemovedSession(h *lease.Hello) bool {
	last, was := m.st.Forgotten(h.Node)
	return was && !last.Less(h.Session)
}

// noteGeneration resets the leader's caches after a generation change, which ends all sessions.
func (m *Machine) noteGeneration() {
	if m.st.Gen() == m.gen.current {
		return
	}
	m.gen.current, m.gen.since, m.gen.welcomed = m.st.Gen(), m.now, map[sup.NodeName]bool{}
	for n := range m.st.Nodes() {
		m.syncMember(n)
	}
}

// bumpApplied answers the Hellos that waited for a new generation.
func (m *Machine) bumpApplied() {
	m.noteGeneration()
	for _, id := range m.waitingHellos() {
		if s := m.streams[id]; s != nil && s.hello != nil {
			m.welcome(s)
		}
	}
}

// waitingHellos returns the sorted IDs of the streams with an unanswered Hello.
func (m *Machine) waitingHellos() []uint64 {
	var ids []uint64
	for id, s := range m.streams { // any order: the result is sorted
		if s.hello != nil {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// releaseHold ends the hold after a Bump once all possible leases have expired. Proofs of death do
// not shorten it, because the restored state may name the wrong slot holders.
func (m *Machine) releaseHold() {
	if m.st.Held() && !m.gen.releasing && m.now >= m.releaseAt() {
		m.gen.releasing = true
		m.queues.own = append(m.queues.own, newItem(fsm.Command{Released: &fsm.Released{Gen: m.st.Gen()}}, 0))
	}
}

// releaseAt returns when every lease from before the Bump has expired and its children have been
// fenced. It uses cluster time, so the wait continues across leaders and, after a recovery, begins
// only with the first leader. Only sessions of the new generation can hold a lease requested after
// the Bump was proposed.
func (m *Machine) releaseAt() Instant {
	if !m.st.Held() || m.gen.releasing {
		return never
	}
	if m.mutant(ProofAfterRestore) {
		return m.now
	}
	l := m.st.WaitLease()
	l.TTL = max(l.TTL, m.cfg.MaxTTL)
	since := m.gen.since
	if at := m.st.HeldAt(); at > 0 {
		since = m.instantOf(at)
	}
	return since + l.Wait() + 1
}

// ttlReduction tracks a reduction of the lease TTL. Agents may still hold leases of the previous
// TTL, so sessions time out by that one until a leader has waited for all such leases to be fenced.
type ttlReduction struct {
	retiring int64   // the previous, longer TTL, or 0
	ttl      int64   // the current TTL
	since    Instant // when this leader first saw these two values
	proposed bool    // a TTLRetired is queued or proposed
}

func (m *Machine) noteTTLReduction() {
	if r, ttl := m.st.Retiring(), m.st.Lease().TTL; r != m.ttlReduction.retiring || ttl != m.ttlReduction.ttl {
		if !m.mutant(TTLChangeKeepsFastPath) {
			m.revokeAllFastPaths() // no more grants with the previous TTL
		}
		m.ttlReduction = ttlReduction{retiring: r, ttl: ttl, since: m.now}
	}
}

// retireAt returns when the previous TTL may be dropped, or never.
func (m *Machine) retireAt() Instant {
	if m.ttlReduction.retiring == 0 || m.ttlReduction.proposed {
		return never
	}
	return m.ttlReduction.since + m.st.WaitLease().Wait() + 1
}

// retireTTL proposes dropping the previous TTL.
func (m *Machine) retireTTL() {
	if m.now >= m.retireAt() {
		m.ttlReduction.proposed = true
		m.queues.own = append(m.queues.own, newItem(fsm.Command{TTLRetired: &fsm.TTLRetired{LeaseTTL: m.ttlReduction.retiring}}, 0))
	}
}
