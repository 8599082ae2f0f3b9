package leader

import (
	"slices"
	"sync"

	"github.com/supnode/supnode/lease"
	sup "github.com/supnode/supnode/supervisor"
)

// Renewals grants lease renewals concurrently with the Machine, so that a busy machine or a slow
// Apply cannot delay a lease (F2). The Machine vouches for a session once it has granted it a
// lease, and withdraws before it proposes to end the session (L4). In between, the commit of any
// entry proposed after a renewal arrived grants that renewal (L1). Renewals is safe for concurrent
// use and deterministic.
type Renewals struct {
	mu      sync.Mutex // guards what follows
	vouched map[uint64]*fastPathSession
	waiting []renewal
	due     Instant // when an entry has to go to the log for them, should the Machine have proposed none
}

// fastPathSession is a session that the Machine has approved for fast-path renewals, with the grants made
// since.
type fastPathSession struct {
	node    sup.NodeName
	session sup.Session
	wait    int64       // W
	terms   lease.Grant // template of the session's grants
	expiry  Instant     // it is not declared dead by time-out up to here (L1)
	lease   Instant     // until when its agent may hold its lease
	heard   Instant     // when it asked last
	seq     uint64      // its newest renewal that was granted
}

// NewRenewals returns the Renewals for one term.
func NewRenewals() *Renewals { return &Renewals{vouched: map[uint64]*fastPathSession{}} }

// Ask queues a renewal, which the Machine also receives. It reports whether Due has changed.
func (r *Renewals) Ask(stream uint64, q *lease.Renew, now Instant) (sooner bool) {
	sooner, _ = r.ask(stream, q, now)
	return sooner
}

// ask also reports whether the renewal is routine: it is not urgent, and joins a batch for which the
// Machine already has a timer. Waking the Machine for each would dominate a large cluster's idle load.
func (r *Renewals) ask(stream uint64, q *lease.Renew, now Instant) (sooner, routine bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.vouched[stream]
	if v == nil || v.session != q.Session {
		return false, false
	}
	v.heard = now
	due := now + batchDelay(v.terms.H, v.terms.Stagger) + v.terms.H/8
	if sooner = len(r.waiting) == 0 || due < r.due; sooner {
		r.due = due
	}
	r.waiting = queueRenewal(r.waiting, renewal{stream: stream, session: q.Session, seq: q.Seq, at: now})
	return sooner, !sooner && v.terms.Stagger > 0 && q.Left >= v.terms.TTL/2
}

// Due returns when an entry must be proposed for the queued renewals if the Machine has proposed
// none.
func (r *Renewals) Due() Instant {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) == 0 {
		return never
	}
	return r.due
}

// Ride attaches the queued renewals to an entry that is about to be proposed.
func (r *Renewals) Ride() (riding []renewal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	riding, r.waiting = r.waiting, nil
	return riding
}

// Granted is a grant for the agent of a node.
type Granted struct {
	Send
	Node  sup.NodeName
	Until Instant // when the lease is over at the latest
}

// Commit grants the renewals attached to an entry that committed in this term.
func (r *Renewals) Commit(riding []renewal, now Instant) (grants []Granted) {
	r.mu.Lock()
	defer r.mu.Unlock()
	grants = slices.Grow(grants, len(riding))
	for _, q := range riding {
		v := r.vouched[q.stream]
		if v == nil || v.session != q.session {
			continue // its session may be over (L4)
		}
		v.expiry, v.lease, v.seq = max(v.expiry, now+v.wait), max(v.lease, q.at+v.terms.TTL), q.seq
		g := v.terms
		g.Seq = q.seq
		grants = append(grants, Granted{Send: Send{Stream: q.stream, Frame: lease.ToAgent{Grant: &g}}, Node: v.node, Until: v.lease})
	}
	return grants
}

// enableFastPath enables fast-path renewals for a session on a stream. It reports whether the renewal that
// the Machine is about to grant was already granted.
func (r *Renewals) enableFastPath(stream uint64, n sup.NodeName, wait int64, terms lease.Grant) (granted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := r.vouched[stream]
	if v == nil || v.session != terms.Session {
		v = &fastPathSession{node: n, session: terms.Session}
		r.vouched[stream] = v
	}
	v.wait, v.terms = wait, terms
	return v.seq >= terms.Seq
}

// collectGrants returns a stream's fast-path grants. If recall is set, it also disables the fast path.
func (r *Renewals) collectGrants(stream uint64, recall bool) (v fastPathSession) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now := r.vouched[stream]; now != nil {
		v = *now
	}
	if recall {
		delete(r.vouched, stream)
	}
	return v
}

// catchUp updates a member with its fast-path grants.
func (m *Machine) catchUp(v *member) { m.granted(v, false) }

// recall disables a member's fast path, so that only the Machine grants its renewals (L4).
func (m *Machine) recall(v *member) { m.granted(v, true) }

func (m *Machine) granted(v *member, recall bool) {
	if v.stream == nil {
		return
	}
	if was := m.renewals.collectGrants(v.stream.id, recall); was.session == v.session && !was.session.IsZero() {
		v.expiry, v.lease, v.heard = max(v.expiry, was.expiry), max(v.lease, was.lease), max(v.heard, was.heard)
	}
}

// revokeAllFastPaths takes it back for all members.
func (m *Machine) revokeAllFastPaths() {
	for _, v := range m.members { // any order: each by itself
		m.recall(v)
	}
}
