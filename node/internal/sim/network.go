package sim

import "github.com/supnode/supnode/internal/lease"

// network carries the sync streams, and knows which hosts reach which.
type network struct {
	w       *World
	blocked map[[2]int]int // directed: from, to; how many faults block it
	streams []*stream      // not yet ended on both sides
}

func newNetwork(w *World) network { return network{w: w, blocked: map[[2]int]int{}} }

// reaches reports whether packets from a arrive at b.
func (n *network) reaches(a, b *host) bool {
	return a == b || a.on && b.on && !a.gone && !b.gone && n.blocked[[2]int{a.i, b.i}] == 0
}

// joined reports whether packets pass both ways.
func (n *network) joined(a, b *host) bool { return n.reaches(a, b) && n.reaches(b, a) }

// block cuts one direction. unblock removes one cut and delivers the held frames.
func (n *network) block(a, b *host) {
	n.blocked[[2]int{a.i, b.i}]++
	n.w.lastFault = n.w.now
}

func (n *network) unblock(a, b *host) {
	if n.w.calm {
		return
	}
	n.blocked[[2]int{a.i, b.i}]--
	for _, s := range append([]*stream(nil), n.streams...) {
		s.toLeader.release()
		s.toAgent.release()
	}
}

// delay is how long a frame travels.
func (n *network) delay() int64 {
	d := n.w.between(50*microsecond, n.w.plan.Delay)
	if n.w.percent(n.w.plan.Spike) {
		d += n.w.upTo(10 * n.w.plan.Delay)
	}
	return d
}

// stream is an ordered sync stream between an agent and a leader. Each side detects a break
// independently, and frames in transit may be lost.
type stream struct {
	n                 *network
	id                uint64
	agent             *process
	leader            *leadership
	via               *process // the relay; nil for a direct stream
	agentUp, leaderUp bool     // as seen by each side
	toLeader, toAgent pipe
	agentSaw, leadSaw bool // the break
	sides             int  // that have ended
}

// pipe is one direction.
type pipe struct {
	s    *stream
	from *host
	to   *host
	last int64 // when the newest frame arrives
	held []func()
	lost int64 // frames that would arrive after this are lost; 0 = none
}

// open creates a stream and notifies both sides, the leader slightly later.
func (n *network) open(a *process, l *leadership, via *process) {
	s := &stream{n: n, id: sources + n.w.id(), agent: a, leader: l, via: via}
	if via != nil {
		s.watchRelay()
	}
	s.toLeader = pipe{s: s, from: a.h, to: l.p.h}
	s.toAgent = pipe{s: s, from: l.p.h, to: a.h}
	n.streams = append(n.streams, s)
	s.agentUp = true
	s.toLeader.send(0, func() {
		l.p.post(0, tagStream, s.id, func() {
			switch {
			case s.leadSaw:
			case l.over || l.shell == nil:
				s.breaks()
			default:
				s.leaderUp = true
				l.up(s)
			}
		})
	})
	a.agent.up(s)
}

// send schedules arrive, preserving order.
func (p *pipe) send(extra int64, arrive func()) {
	w := p.s.n.w
	if p.lost != 0 && p.lost <= w.now {
		return
	}
	if p.s.via != nil {
		extra += p.s.n.delay()
	}
	p.last = max(p.last+1, w.now+p.s.n.delay()+extra)
	w.at(p.last, tagFrame, func() { p.arrive(arrive) })
}

func (p *pipe) arrive(do func()) {
	w := p.s.n.w
	switch {
	case p.lost != 0 && p.lost <= w.now:
	case !p.passes() || len(p.held) > 0: // TCP buffers it
		p.held = append(p.held, do)
	default:
		do()
	}
}

// release delivers, in order, the frames that a partition held.
func (p *pipe) release() {
	if len(p.held) == 0 || !p.passes() {
		return
	}
	held := p.held
	p.held = nil
	w := p.s.n.w
	for _, do := range held {
		p.last = max(p.last+1, w.now+w.upTo(millisecond))
		w.at(p.last, tagFrame, func() { p.arrive(do) })
	}
}

// breaks breaks a stream. Each side detects it after its own delay, and frames in transit may be
// lost.
func (s *stream) breaks() {
	w := s.n.w
	s.agentLearns(w.upTo(5 * millisecond))
	s.leaderLearns(w.upTo(20 * millisecond))
}

func (s *stream) lose(p *pipe) {
	if p.lost == 0 {
		p.lost = s.n.w.now + s.n.w.upTo(s.n.w.plan.Delay) + 1
		p.held = nil
	}
}

// agentLearns tells the agent after d that the stream is gone.
func (s *stream) agentLearns(d int64) {
	if s.agentSaw {
		return
	}
	s.agentSaw = true
	s.lose(&s.toLeader)
	s.agent.post(d, tagStream, s.id, func() {
		if s.agentUp {
			s.agentUp = false
			s.agent.agent.down(s)
		}
		s.end()
	})
	if s.agent.dead {
		s.end()
	}
}

// leaderLearns tells the leader after d that the stream is gone.
func (s *stream) leaderLearns(d int64) {
	if s.leadSaw {
		return
	}
	s.leadSaw = true
	s.lose(&s.toAgent)
	s.leader.p.post(d, tagStream, s.id, func() {
		if s.leaderUp {
			s.leaderUp = false
			s.leader.down(s)
		}
		s.end()
	})
	if s.leader.p.dead {
		s.end()
	}
}

func (s *stream) end() {
	if s.sides++; s.sides < 2 {
		return
	}
	for i, o := range s.n.streams {
		if o == s {
			s.n.streams = append(s.n.streams[:i:i], s.n.streams[i+1:]...)
			return
		}
	}
}

// endOf breaks the streams of a dead process. A reachable host resets them immediately; after a
// partition or power failure, the peer must time out.
func (n *network) endOf(p *process) {
	for _, s := range append([]*stream(nil), n.streams...) {
		if s.agent != p && s.leader.p != p {
			continue
		}
		d := n.w.upTo(3 * millisecond)
		if !n.joined(s.agent.h, s.leader.p.h) {
			d = n.w.between(200*millisecond, 1500*millisecond)
		}
		s.agentLearns(d)
		s.leaderLearns(d)
	}
}

// frame delivers an agent's frame to the leader's state machine.
func (s *stream) frame(f lease.FromAgent) {
	w := s.n.w
	s.toLeader.send(w.upTo(w.plan.Asks), func() {
		s.leader.p.post(0, tagFrame, s.id, func() {
			if s.leaderUp {
				s.leader.received(s.id, f)
			}
		})
	})
	if f.Hello == nil && w.percent(w.plan.Stale) {
		h := s.agent.h
		w.after(w.upTo(2*second), tagFrame, func() { n := s.n; n.strayToLeader(h, f) })
	}
}

// order delivers a leader's frame to the agent's state machine.
func (s *stream) order(f lease.ToAgent) {
	w := s.n.w
	if w.mutant.is("refusals_lost") {
		f.Refused = nil
	}
	s.toAgent.send(w.upTo(w.plan.Answers)+s.agent.agent.backlog(), func() {
		s.agent.post(0, tagFrame, s.id, func() {
			if s.agentUp {
				s.agent.agent.received(s.id, f)
			}
		})
	})
	if f.Welcome == nil && w.percent(w.plan.Stale) {
		h := s.agent.h
		if s.leader.deposed { // it would stop children that it does not know, but agents close its streams and read no more from them
			f.Stops = nil
		}
		w.after(w.upTo(2*second), tagFrame, func() { s.n.strayToAgent(h, s.id, f) })
	}
}

// strayToAgent redelivers a frame to the host's current process, on the original or the newest
// stream.
func (n *network) strayToAgent(h *host, id uint64, f lease.ToAgent) {
	p := h.proc
	if p == nil || n.w.calm {
		return
	}
	if s := p.agent.stream; s != nil && n.w.percent(50) {
		id = s.id
		f.Farewell = nil // frames that carry a leader's authority arrive only on its own stream
		f.Refused = nil
	}
	p.post(0, tagFrame, id, func() { p.agent.received(id, f) })
}

// strayToLeader delivers an agent's frame once more, on whatever stream the host's process has by now.
func (n *network) strayToLeader(h *host, f lease.FromAgent) {
	if h.proc == nil || n.w.calm {
		return
	}
	s := h.proc.agent.stream
	if s == nil || !s.leaderUp {
		return
	}
	s.leader.p.post(0, tagFrame, s.id, func() {
		if s.leaderUp {
			s.leader.received(s.id, f)
		}
	})
}
