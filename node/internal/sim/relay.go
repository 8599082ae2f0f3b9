package sim

import (
	"math/rand/v2"
	"time"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/leader"
)

// This file models node/internal/routing: a node whose grant is overdue looks for another route to
// the leader, and a server may relay its stream (A8). A relay forwards opaque bytes, so it can
// delay or break a stream but cannot change it.

// drawRelay enables relays in half of the histories.
func (p *Plan) drawRelay(seed uint64) {
	p.Relay = rand.New(rand.NewPCG(seed, 0x72656c6179)).IntN(2) == 0
}

// route finds a path from a host to a leader. via is nil for a direct path.
func (n *network) route(from *host, l *leadership) (via *process, ok bool) {
	if l == nil {
		return nil, false
	}
	if n.joined(from, l.p.h) {
		return nil, true
	}
	if !n.w.plan.Relay || n.w.mutant.is("no_relay") {
		return nil, false
	}
	for _, h := range n.w.hosts {
		if h.disk.runs && h.proc != nil && !h.proc.paused && n.joined(from, h) && n.joined(h, l.p.h) {
			return h.proc, true
		}
	}
	return nil, false
}

// handshake returns how long it takes to open a stream.
func (n *network) handshake(via *process) int64 {
	if via != nil {
		return 20 * n.delay() // a redirect, the connection to the relay, and TLS over both hops
	}
	return 2 * n.delay()
}

// passes reports whether frames currently get through.
func (p *pipe) passes() bool {
	n, via := p.s.n, p.s.via
	if via == nil {
		return n.reaches(p.from, p.to)
	}
	return !via.dead && !via.paused && n.reaches(p.from, via.h) && n.reaches(via.h, p.to)
}

// watchRelay delivers frames once a paused relay resumes, and breaks the stream when the relay dies.
func (s *stream) watchRelay() {
	w := s.n.w
	w.stats.Relayed++
	w.tracef("%s relays the stream of %s", s.via.h.name, s.agent.h.name)
	w.every(20*millisecond, tagStream, func() bool {
		s.toLeader.release()
		s.toAgent.release()
		if s.leadSaw && w.mutant.is("relay_loss_is_proof") {
			session := s.agent.agent.machine.Status().Session
			s.leader.post(20*millisecond, leader.Probed{Node: s.agent.h.name, Session: session, Refused: true})
		}
		if !s.via.dead {
			return !s.agentSaw || !s.leadSaw
		}
		if s.via.h.on {
			s.breaks()
		} else {
			w.after(w.upTo(2*second), tagStream, s.breaks)
		}
		return false
	})
}

// awaitGrant replaces the stream if the renewal goes unanswered and another route exists.
func (a *agentDriver) awaitGrant(s *stream, r *lease.Renew) {
	w := a.p.h.w
	if r == nil || !w.plan.Relay || w.mutant.is("no_early_search") {
		return
	}
	terms := w.raft.lease()
	if s.via != nil && w.mutant.is("relay_grants") && w.net.joined(a.p.h, s.via.h) {
		g := lease.Grant{Session: r.Session, Seq: r.Seq, TTL: terms.TTL, Fence: terms.Fence(), H: terms.H}
		a.p.post(w.net.delay(), tagFrame, s.id, func() { a.received(s.id, lease.ToAgent{Grant: &g}) })
	}
	w.after(int64(terms.GrantTimeout(time.Duration(w.plan.Delay))), tagStream, func() {
		if a.stream != s || a.granted >= r.Seq || a.p.dead || a.p.paused {
			return
		}
		if l := w.leaderHint(); l != nil {
			if via, ok := w.net.route(a.p.h, l); ok && (l != s.leader || via != s.via) {
				a.hangUp(s)
			}
		}
	})
}

// cutLeaderLinks cuts one link of the leader at a time, in one or both directions, for longer than
// a lease. The cut is silent: no stream is reset.
func (w *World) cutLeaderLinks() {
	length := 2 * w.plan.Settings.LeaseTTL
	w.every(length+length/4, tagFault, func() bool {
		if w.calm || w.raft.lastLeader == nil {
			return !w.calm
		}
		a, b := w.raft.lastLeader.p.h, pick(w, w.hosts)
		for _, link := range pick(w, [][][2]*host{{{a, b}}, {{b, a}}, {{a, b}, {b, a}}}) {
			w.tracef("cut %s -> %s", link[0].name, link[1].name)
			w.net.block(link[0], link[1])
			w.after(length, tagFault, func() { w.net.unblock(link[0], link[1]) })
		}
		return true
	})
}

// checkLapse fails the history if a node loses its lease although the plan promises otherwise.
func (w *World) checkLapse(h *host) {
	if w.plan.KeepsLeases {
		w.fail("L8", "%s lost its lease although all hosts and links work", h.name)
	}
	if w.plan.CutLinks && w.plan.Every == [faultKinds]int64{} {
		w.fail("A8", "%s lost its lease although it could reach a server of the majority", h.name)
	}
}
