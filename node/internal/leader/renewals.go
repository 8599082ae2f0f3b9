package leader

import (
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/timeleft"
	sup "github.com/supnode/supnode/supervisor"
)

// Renewals grants lease renewals concurrently with the Machine, so that a busy machine or a slow
// Apply cannot delay a lease (F2). The Machine approves a session when its term begins or when it
// grants it a lease, and revokes that before it proposes to end the session (L4). In between, a
// round (Begin, Answer) that began after a renewal arrived grants that renewal (L1).
//
// Renewals is safe for concurrent use and deterministic. It makes every decision about these grants,
// so that the simulation and the Driver differ only in their timers and I/O.
type Renewals struct {
	mu     sync.Mutex // guards all other fields
	term   uint64
	mutant Mutant

	// approved has the sessions that the fast path may grant. Only the Machine adds and removes
	// them. A grant checks this map under mu, so no grant is made after a revocation.
	approved map[sup.Session]*fastPathSession
	waiting  []renewal // renewals whose confirmation has not begun; at most one per stream
	due      Instant   // when to confirm the waiting renewals if the Machine has not
	rounds   rounds
}

// fastPathSession is a session that the Machine has approved for fast-path renewals, with the
// grants made since.
type fastPathSession struct {
	node        sup.NodeName
	downAfter   int64       // see Machine.downAfter
	batchDelay  int64       // see Machine.batchDelay
	template    lease.Grant // the session's grants differ from this only in Seq
	expiry      Instant     // the session cannot time out before this (L1)
	leaseEnd    Instant     // latest possible end of the agent's lease
	lastContact Instant     // arrival of the latest renewal
	seq         uint64      // number of the latest granted renewal
}

// NewRenewals returns the Renewals for one term.
func NewRenewals() *Renewals {
	return &Renewals{approved: map[sup.Session]*fastPathSession{}, rounds: rounds{answered: map[raft.ServerID]uint64{}}}
}

// configure is called by the Machine before it approves a session or asks for a confirmation.
func (r *Renewals) configure(cfg *Config) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.term, r.mutant = cfg.Term, cfg.Mutant
}

// Ask queues a renewal, which the Machine also receives. It reports whether Due has changed.
func (r *Renewals) Ask(stream uint64, q *lease.Renew, now Instant) (sooner bool) {
	sooner, _ = r.ask(stream, "", q, now)
	return sooner
}

// ask also reports whether the renewal is routine: it is not urgent, and joins a batch for which the
// Machine already has a timer. Waking the Machine for each would dominate a large cluster's idle load.
// An authenticated peer can renew only its own session.
func (r *Renewals) ask(stream uint64, peer sup.NodeName, q *lease.Renew, now Instant) (sooner, routine bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.approved[q.Session]
	if v == nil || peer != "" && peer != v.node {
		return false, false
	}
	v.lastContact = now
	due := now + v.batchDelay + v.template.H/8
	if sooner = len(r.waiting) == 0 || due < r.due; sooner {
		r.due = due
	}
	r.waiting = queueRenewal(r.waiting, renewal{stream: stream, session: q.Session, seq: q.Seq, arrivedAt: now})
	return sooner, !sooner && v.template.Stagger > 0 && !timeleft.IsUrgent(v.template.TTL, q.Left)
}

// Due returns when the queued renewals become overdue.
func (r *Renewals) Due() Instant {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) == 0 {
		return never
	}
	return r.due
}

// Overdue reports whether the queued renewals need a round because the Machine has begun none in time.
func (r *Renewals) Overdue(now Instant) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.waiting) > 0 && now >= r.due && r.mutant != FastPathWaitsForMachine
}

// Ride removes the queued renewals and returns them for Commit. Only the simulation and tests need it.
func (r *Renewals) Ride() (queued []renewal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.take()
}

func (r *Renewals) take() (queued []renewal) {
	queued, r.waiting = r.waiting, nil
	return queued
}

// Granted is a grant for the agent of a node.
type Granted struct {
	Send
	Node  sup.NodeName
	Until Instant // latest possible end of the lease
}

// Commit grants renewals as if a later round had confirmed them.
func (r *Renewals) Commit(confirmed []renewal, now Instant) (grants []Granted) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.grant(confirmed, now)
}

func (r *Renewals) grant(confirmed []renewal, now Instant) (grants []Granted) {
	grants = slices.Grow(grants, len(confirmed))
	for _, q := range confirmed {
		v := r.approved[q.session]
		if v == nil {
			continue // its session may be over (L4)
		}
		v.expiry = max(v.expiry, q.timeoutStart(now, v.template.H, r.mutant)+v.downAfter)
		v.leaseEnd, v.seq = max(v.leaseEnd, q.arrivedAt+v.template.TTL), q.seq
		g := v.template
		g.Seq = q.seq
		grants = append(grants, Granted{Send: Send{Stream: q.stream, Frame: lease.ToAgent{Grant: &g}}, Node: v.node, Until: v.leaseEnd})
	}
	return grants
}

// approve enables fast-path renewals for a session. It reports whether the renewal that template
// names was already granted.
func (r *Renewals) approve(n sup.NodeName, downAfter, batchDelay int64, template lease.Grant) (granted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.approved[template.Session]
	if v == nil {
		v = &fastPathSession{node: n}
		r.approved[template.Session] = v
	}
	v.downAfter, v.batchDelay, v.template = downAfter, batchDelay, template
	return v.seq >= template.Seq
}

// collectGrants returns a session's fast-path grants. If revoke is set, it also disables the fast
// path, in the same critical section.
func (r *Renewals) collectGrants(s sup.Session, revoke bool) (v fastPathSession) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if approved := r.approved[s]; approved != nil {
		v = *approved
	}
	if revoke {
		delete(r.approved, s)
	}
	return v
}

// approveLiveSessions enables the fast path at the start of the term. Every lease is then about to
// expire, and the Machine has a Hello from every node to read.
func (m *Machine) approveLiveSessions() {
	for n := range m.st.Nodes() {
		if n.Live() {
			m.renewals.approve(n.Name, m.downAfter(), m.batchDelay(), m.grantFor(n, n.Session, 0))
		}
	}
}

// syncFastGrants updates a member with its fast-path grants.
func (m *Machine) syncFastGrants(v *member) { m.mergeFastGrants(v, false) }

// revokeFastPath disables a member's fast path, so that only the Machine grants its renewals (L4).
func (m *Machine) revokeFastPath(v *member) { m.mergeFastGrants(v, true) }

// mergeFastGrants adds the grants of the fast path to a member, and disables that path if revoke is set.
func (m *Machine) mergeFastGrants(v *member, revoke bool) {
	fast := m.renewals.collectGrants(v.session, revoke && !m.mutant(DownKeepsFastPath))
	if m.mutant(FastGrantsNotCounted) {
		return
	}
	v.expiry = max(v.expiry, fast.expiry)
	v.leaseEnd = max(v.leaseEnd, fast.leaseEnd)
	v.lastContact = max(v.lastContact, fast.lastContact)
}

// revokeAllFastPaths disables the fast path of every member.
func (m *Machine) revokeAllFastPaths() {
	for _, v := range m.members { // any order: the members are independent
		m.revokeFastPath(v)
	}
}
