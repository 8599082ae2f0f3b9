package sim

import (
	"math/rand/v2"
	"slices"

	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/leader"
	sup "github.com/supnode/supnode/supervisor"
)

// This file drives leader.Renewals as leader.Driver does, and checks each grant against the rules. A
// broken rule seldom leads to a duplicate, because the waits leave a margin.

// RenewalMutants break the fast path or the confirmation rounds in the leader's own code.
var RenewalMutants = []string{"term_omitted", "ttl_change_keeps_fast_path",
	"down_keeps_fast_path", "bump_keeps_fast_path", "fast_grants_not_counted", "fast_path_waits_for_machine",
	"round_without_majority", "round_ignores_terms", "round_ignores_own_term", "round_counts_earlier_answers", "round_counts_nonvoters",
	"read_before_apply", "no_ticks", "rounds_always_batched"}

// drawRenewals lets the leader's state machine miss renewals in some histories.
func (p *Plan) drawRenewals(seed uint64) {
	if r := rand.New(rand.NewPCG(seed, 0x72656e6577)); r.IntN(100) < 20 {
		p.Dropped = 1 + r.IntN(50)
	}
}

// renewalID identifies a renewal, which the network may deliver twice.
type renewalID struct {
	session sup.Session
	seq     uint64
}

// arrival holds the newest elected term and the leader's clock when a renewal arrived.
type arrival struct {
	term uint64
	at   int64
}

// grantLedger is the ground truth about one leadership's grants.
type grantLedger struct {
	arrived map[renewalID]arrival // of its first copy
	until   map[sup.Session]int64 // when the children of its last lease have stopped, by the leader's clock
	ended   map[sup.Session]bool  // its NodeDown is proposed
	gen     uint64                // of the newest proposed Bump
	ttl     int64                 // in the state at the machine's last step
}

func newGrantLedger() grantLedger {
	return grantLedger{arrived: map[renewalID]arrival{}, until: map[sup.Session]int64{}, ended: map[sup.Session]bool{}}
}

// checksRules is false for other mutants, which must lead to a visible failure.
func (w *World) checksRules() bool {
	return len(w.mutant.names) == 0 || w.mutant.among(RenewalMutants) != "" || w.mutant.is("term_saved_after_vote")
}

// checkGrant checks a grant at the moment when the leader decides to send it.
func (l *leadership) checkGrant(g *lease.Grant) {
	if g == nil || !l.w.checksRules() {
		return
	}
	k, name := &l.grants, l.p.h.name
	arrived := k.arrived[renewalID{g.Session, g.Seq}]
	switch {
	case arrived.term != l.term:
		l.w.fail("L1", "%s grants in term %d a renewal that arrived in term %d", name, l.term, arrived.term)
	case k.ended[g.Session] || g.Session.Gen < k.gen:
		l.w.fail("L4", "%s grants a lease to session %s after proposing to end it", name, g.Session)
	case g.TTL != k.ttl:
		l.w.fail("F2", "%s grants a TTL of %d after it changed to %d", name, g.TTL, k.ttl)
	}
	k.until[g.Session] = max(k.until[g.Session], arrived.at+fsm.Lease{TTL: g.TTL}.Wait())
}

// checkProposal notes the sessions that an entry ends.
func (l *leadership) checkProposal(e fsm.Entry) {
	for _, c := range e.Commands {
		if c.Bump != nil {
			l.grants.gen = c.Bump.Gen
		}
		if d := c.NodeDown; d != nil {
			l.grants.ended[d.Session] = true
			if l.p.h.local() < l.grants.until[d.Session] && l.w.plan.Settings.FastFailover == "off" {
				l.w.fail("L2", "%s declares %s down less than W after a granted renewal arrived", l.p.h.name, d.Node)
			}
		}
	}
}

// received passes a frame to the fast path and to the machine, whose queue may be full.
func (l *leadership) received(stream uint64, f lease.FromAgent) {
	w := l.w
	if q := f.Renew; q != nil && l.renewals != nil {
		if id := (renewalID{q.Session, q.Seq}); l.grants.arrived[id].term == 0 {
			l.grants.arrived[id] = arrival{w.raft.term, l.p.h.local()}
		}
		if l.renewals.Ask(stream, q, l.p.h.local()) {
			l.p.post(max(0, l.p.h.clock.when(l.renewals.Due())-w.now)+w.late(), tagWake, sourceTimer, l.overdue)
		}
		if w.mutant.is("grant_beside_before_commit") {
			l.grant(l.renewals.Commit(l.renewals.Ride(), l.p.h.local()))
		}
		if f.Hello == nil && f.Register == nil && f.Goodbye == nil && q.Left > 0 && !w.calm && w.percent(w.plan.Dropped) {
			return
		}
	}
	l.event(leader.Received{Stream: stream, Frame: f})
}

// overdue confirms renewals for which the machine has done nothing.
func (l *leadership) overdue() {
	if !l.over && l.renewals.Overdue(l.p.h.local()) {
		l.do(leader.Confirm{})
	}
}

func (l *leadership) grant(grants []leader.Granted) {
	for _, g := range grants {
		l.checkGrant(g.Frame.Grant)
		if s := l.streams[g.Stream]; s != nil {
			s.order(g.Frame)
		}
	}
}

// propose appends an entry.
func (l *leadership) propose(act leader.Propose) {
	l.checkProposal(act.Entry)
	l.w.raft.append(l, &proposal{data: l.w.encode(act.Entry, act.Version), by: l, number: act.Proposal})
}

// confirm begins a confirmation round.
func (l *leadership) confirm(c leader.Confirm) {
	d := &l.p.h.disk
	if !d.runs || l.epoch != l.w.raft.epoch { // the operator stops the servers before a recovery (Q1)
		l.renewals.Ride()
		return
	}
	l.w.stats.Rounds++
	quorum := func() (leader.Quorum, error) { return leader.Quorum{Servers: d.conf, Self: d.id, Term: d.term}, nil }
	ask, outcome := l.renewals.Begin(c, quorum, l.p.h.local())
	l.deliver(outcome)
	for _, voter := range ask {
		if l.queries[voter] < 2 {
			l.queries[voter]++
			l.query(voter)
		}
	}
}

// query asks a voter for its term until no round needs its answer.
func (l *leadership) query(voter raft.ServerID) {
	w, round := l.w, l.renewals.Awaits(voter)
	if l.over || round == 0 {
		l.queries[voter]--
		return
	}
	again := func() { l.query(voter) }
	w.after(w.net.delay(), tagRaft, func() {
		h := w.raft.at(l.p.h, voter)
		if h == nil {
			l.p.post(w.between(5*millisecond, 100*millisecond), tagRaft, sourceTimer, again)
			return
		}
		term := h.disk.term
		l.p.post(w.net.delay(), tagRaft, sourceRaft, func() {
			if !l.over {
				l.deliver(l.renewals.Answer(voter, round, term, l.p.h.local()))
			}
			if term > l.term {
				l.p.post(100*millisecond, tagRaft, sourceTimer, again)
			} else {
				again()
			}
		})
	})
}

func (l *leadership) deliver(o leader.Outcome) {
	l.grant(o.Grants)
	if o.Confirmed.Round != 0 {
		l.event(o.Confirmed)
	}
}

// committedCommand returns the index of the last committed command as far as a leader knows.
func (l *leadership) committedCommand() uint64 {
	if !l.deposed {
		for _, e := range slices.Backward(l.w.raft.entries) {
			if e.data != nil {
				return e.index
			}
		}
	}
	return l.p.rep.state.Index()
}

// freezeDisks blocks writes on some or all servers for a while.
func (w *World) freezeDisks(d int64) bool {
	if l := w.raft.lastLeader; l == nil || l.shell == nil || w.plan.KeepsLeases && w.now < 2*second {
		return false // leases need a leader and a session first
	}
	all := w.percent(40)
	for _, h := range w.hosts {
		if h.disk.runs && (all || w.percent(50)) {
			w.tracef("the disk of %s freezes for %.3fs", h.name, float64(d)/1e9)
			h.disk.frozen = max(h.disk.frozen, w.now+d)
		}
	}
	w.lastFault = max(w.lastFault, w.now+d)
	return true
}

// silenceAgents pauses one agent at a time for as long as the plan says that it must tolerate.
func (w *World) silenceAgents() {
	w.every(w.plan.Silence+w.plan.Settings.LeaseTTL, tagFault, func() bool {
		if h := pick(w, w.hosts); !w.calm && !h.disk.runs && h.proc != nil {
			w.after(w.upTo(w.plan.Settings.HeartbeatInterval), tagFault, func() {
				w.stats.Faults[faultPause]++
				h.proc.pause()
				w.after(w.plan.Silence, tagFault, h.proc.resume)
			})
		}
		return !w.calm
	})
}

// writes reports whether a host's disk completes writes.
func (h *host) writes() bool { return h.disk.frozen <= h.w.now }

// leaveFrozenDisk transfers leadership if the leader's disk is frozen and an election can succeed (L6).
func (r *raftLog) leaveFrozenDisk(l *leadership) {
	w := r.w
	if l.p.h.writes() {
		l.frozenAt = w.now
		return
	}
	if w.now-l.frozenAt < r.lease().Stall()/2 {
		return
	}
	l.frozenAt = w.now
	suspends := len(r.conf) == 1 && w.mutant.is("sole_server_suspends") // a full disk is a frozen one to a sole voter (L11)
	if !r.electAny(l.p) && (suspends || w.mutant.is("transfer_without_disks")) {
		r.depose(l)
	}
}

// saveTerm has the candidate and a bare majority save a new term. The others learn it later.
func (r *raftLog) saveTerm(candidate *host) {
	w := r.w
	candidate.disk.term = r.term
	if w.mutant.is("term_saved_after_vote") {
		return
	}
	for _, i := range w.rng.Perm(len(candidate.disk.conf)) {
		if quorumOf(candidate.disk.conf, func(id raft.ServerID) bool { h := r.at(candidate, id); return h != nil && h.disk.term == r.term }) {
			return
		}
		s := candidate.disk.conf[i]
		if h := r.at(candidate, s.ID); h != nil && s.Suffrage == raft.Voter && h.writes() {
			h.disk.term = r.term
		}
	}
}
