package sim

import (
	"slices"

	"github.com/hashicorp/raft"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/leader"
	sup "github.com/supnode/supnode/supervisor"
)

// leadership is one leader's term, from its election until it learns that it was deposed.
type leadership struct {
	w        *World
	p        *process
	term     uint64
	epoch    int         // of the log
	frozenAt int64       // true time since which its disk has been frozen, at most
	tail     []*proposal // the uncommitted end of its log
	deposed  bool        // according to Raft
	hangs    bool        // its disk blocks writes, but heartbeats continue
	over     bool        // its driver has ended
	barrier  *proposal
	shell    *leader.Machine // from the barrier on
	renewals *leader.Renewals
	grants   grantLedger
	queries  map[raft.ServerID]int // running term requests, by voter
	streams  map[uint64]*stream
	asks     map[uint64]*clientRequest // requests not yet answered
	parts    map[uint64]bool           // the requests that carry part of a manifest
	waits    map[string][]*clientRequest
	queue    []leader.Event // waiting for the driver's next turn
	upgrade  uint64         // the ID of an unanswered Upgrade, or 0
	turning  bool
	wake     uint64
	dials    []*dial
	choosing map[sup.Name]bool // supervisors waiting for a custom selector
}

// begin proposes the barrier. A cluster's first leader proposes the bootstrap before it.
func (l *leadership) begin() {
	if l.over {
		return
	}
	if f := l.p.former; f != nil && !f.over { // the node runs one driver at a time
		l.p.post(millisecond, tagRaft, sourceRaft, l.begin)
		return
	}
	st := l.p.rep.state
	if st.Cluster() == "" && l.delayBootstrap() {
		return
	}
	e := fsm.Entry{Term: l.term, Clock: st.Clock(), Commands: []fsm.Command{{Establish: &fsm.Establish{Term: l.term, Leader: l.p.h.name}}}}
	if st.Cluster() == "" {
		boot := fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Settings: l.w.plan.Settings, Version: l.w.version()}}
		e.Commands = append([]fsm.Command{boot}, e.Commands...)
	}
	l.barrier = &proposal{data: l.w.encode(e, st.Version()), by: l}
	l.w.raft.append(l, l.barrier)
}

// applied handles an entry applied by the process's own replica.
func (l *leadership) applied(e logEntry, a fsm.Applied) {
	if l.over {
		return
	}
	w := l.w
	for _, c := range a.Completed {
		for _, k := range l.waits[c.Key] {
			k.answer(outcomeOf(c.Outcome))
		}
		delete(l.waits, c.Key)
	}
	switch {
	case e.by != nil && e.by == l.barrier:
		l.p.post(w.upTo(2*millisecond), tagRaft, sourceRaft, l.establish)
	case e.by != nil && e.by.by == l && e.by.number != 0 && l.shell != nil:
		l.post(w.upTo(500*microsecond), leader.Committed{Proposal: e.by.number, Applied: a})
	}
}

// establish creates the state machine after the barrier.
func (l *leadership) establish() {
	if l.over {
		return
	}
	w := l.w
	l.streams, l.asks, l.parts, l.waits, l.choosing = map[uint64]*stream{}, map[uint64]*clientRequest{}, map[uint64]bool{}, map[string][]*clientRequest{}, map[sup.Name]bool{}
	l.renewals, l.grants, l.queries = leader.NewRenewals(), newGrantLedger(), map[raft.ServerID]int{}
	l.grants.ttl = l.p.rep.state.Lease().TTL
	l.shell = leader.New(leader.Config{
		Renewals: l.renewals, OrderedShutdown: true, Servers: []sup.NodeName{l.p.h.name},
		Name: l.p.h.name, Term: l.term, Draw: w.rng.Uint64, MaxTTL: w.plan.longestTTL(), Mutant: leader.Mutant(w.mutant.leader()),
		HasSelector: func(name string) bool { return name == selector }, Most: w.plan.Most, MinStagger: w.plan.Stagger,
		Loopback: l.p.h.loopback(),
	}, l.p.h.local(), l.p.rep.state)
	w.tracef("%s leads in term %d", l.p.h.name, l.term)
	l.event(leader.Tick{})
	l.sampleClocks()
}

// post delivers an event to the state machine in log order.
func (l *leadership) post(d int64, ev leader.Event) {
	l.p.post(d, tagRaft, sourceRaft, func() { l.event(ev) })
}

// event queues an event for the driver's next batch.
func (l *leadership) event(ev leader.Event) {
	if l.over || l.shell == nil {
		return
	}
	l.queue = append(l.queue, ev)
	if l.turning {
		return
	}
	l.turning = true
	l.p.post(l.w.upTo(l.w.plan.Busy), tagRaft, sourceRaft, func() {
		l.turning = false
		l.turn()
	})
}

func (l *leadership) turn() {
	if l.over || len(l.queue) == 0 {
		return
	}
	evs := l.queue
	l.queue = nil
	for _, ev := range evs {
		if r, ok := ev.(leader.Received); ok && r.Frame.Hello != nil {
			r.Frame.Hello.Settings = l.p.rep.state.Settings() // the operator keeps the config files in sync with the cluster settings
		}
	}
	l.grants.ttl = l.p.rep.state.Lease().TTL
	acts := l.shell.StepAll(evs, l.p.h.local(), l.p.rep.state)
	if l.w.tracing() {
		for _, ev := range evs {
			if _, tick := ev.(leader.Tick); !tick {
				l.w.tracef("%s leader <- %s", l.p.h.name, show(ev))
			}
		}
	}
	for _, act := range acts {
		l.do(act)
		if l.over {
			return
		}
	}
}

func (l *leadership) do(act leader.Action) {
	w := l.w
	if w.tracing() {
		if _, wake := act.(leader.Wake); !wake && act != nil {
			w.tracef("%s leader -> %s", l.p.h.name, show(act))
		}
	}
	switch act := act.(type) {
	case leader.Propose:
		l.propose(act)
	case leader.Confirm:
		l.confirm(act)
	case leader.Send:
		l.checkGrant(act.Frame.Grant)
		if len(act.Frame.Spawns) > lease.MaxBatch || len(act.Frame.Stops) > lease.MaxBatch || len(act.Frame.Acks) > lease.MaxBatch {
			w.fail("bound", "%s sends too much in a frame", l.p.h.name)
		}
		if w.mutant.is("stops_at_once") {
			act.Frame.Stops = allAtOnce(l.p.rep.state, act.Frame.Stops)
		}
		if w.mutant.is("levels_at_once") {
			act.Frame.Stops = levelsAtOnce(l.p.rep.state, act.Frame.Stops)
		}
		for _, s := range act.Frame.Stops {
			if s.Move {
				w.ledger.moves(s.Key, s.Inc)
			}
		}
		if s := l.streams[act.Stream]; s != nil {
			s.order(act.Frame)
		}
	case leader.CloseStream:
		if s := l.streams[act.Stream]; s != nil {
			delete(l.streams, act.Stream)
			s.leaderUp, s.leadSaw = false, true
			s.end()
			s.toAgent.send(0, func() { s.agentLearns(0) })
		}
	case leader.Answer:
		if act.ID == l.upgrade {
			l.upgrade = 0
		}
		if k := l.asks[act.ID]; k != nil {
			delete(l.asks, act.ID)
			switch {
			case l.parts[act.ID] && act.Result.Status != fsm.Refused:
				k.submit(l)
			case act.Result.Status == fsm.Pending:
				l.await(k)
			default:
				k.answer(act.Result)
			}
		}
	case leader.ReadReady:
		if k := l.asks[act.ID]; k != nil {
			delete(l.asks, act.ID)
			k.read(act.Index)
		}
	case leader.Probe:
		l.dials = append(l.dials, newDial(l, act))
	case leader.Inquiry:
		l.dials = append(l.dials, newDial(l, leader.Probe(act)))
	case leader.ProbeStop:
		for _, d := range l.dials {
			if d.Node == act.Node && d.Session == act.Session {
				d.over = true
			}
		}
	case leader.CatchUp:
		l.catchUp(act, w.now+w.raft.lease().Stall())
	case leader.HandOver:
		if !l.deposed {
			w.raft.electTo(act.To)
		}
	case leader.Resign:
		l.end(act.Why)
		if !l.deposed {
			w.after(w.upTo(20*millisecond), tagRaft, func() {
				if !l.deposed {
					w.raft.electAny(nil)
				}
			})
		}
	case leader.Select:
		l.choose(act)
	case leader.Wake:
		l.wake++
		mine := l.wake
		h := l.p.h
		d := max(0, h.clock.when(act.At)-w.now) + w.late()
		l.p.post(d, tagWake, sourceTimer, func() {
			if l.wake == mine {
				l.event(leader.Tick{})
			}
		})
	}
}

// catchUp tells the machine when servers have applied an entry, or have taken too long.
func (l *leadership) catchUp(act leader.CatchUp, until int64) {
	w := l.w
	for _, h := range w.hosts {
		if w.now < until && slices.Contains(act.Servers, h.name) && h.proc != nil && h.proc.rep != nil && h.proc.rep.state.Index() < act.Index {
			l.p.post(2*millisecond, tagRaft, sourceRaft, func() { l.catchUp(act, until) })
			return
		}
	}
	l.event(leader.CaughtUp{Index: act.Index})
}

// await tracks a pending request until an entry completes it. That may already have happened,
// because the state can be ahead of the machine's events.
func (l *leadership) await(k *clientRequest) {
	o, pending, known := l.p.rep.state.Outcome(k.key)
	switch {
	case !known:
		k.lost()
	case pending:
		l.waits[k.key] = append(l.waits[k.key], k)
	default:
		k.answer(outcomeOf(o))
	}
}

func outcomeOf(o *fsm.Outcome) fsm.Result {
	if o.Problem != nil {
		return fsm.Result{Status: fsm.Refused, Outcome: o, Problem: o.Problem}
	}
	return fsm.Result{Status: fsm.OK, Outcome: o}
}

// onDeposed handles Raft's notification that leadership was lost.
func (l *leadership) onDeposed() {
	if l.over {
		return
	}
	if l.shell != nil && l.w.percent(50) {
		l.queue = append(l.queue, leader.Failed{Why: "leadership lost"})
		l.turn()
	}
	l.end("leadership lost")
}

// end discards the state machine and its resources.
func (l *leadership) end(why string) {
	if l.over {
		return
	}
	w := l.w
	l.over = true
	w.tracef("%s steps down (term %d): %s", l.p.h.name, l.term, why)
	for _, s := range append([]*stream(nil), w.net.streams...) {
		if s.leader == l {
			s.leadSaw = true
			if s.leaderUp {
				s.leaderUp = false
			}
			s.end()
			s.agentLearns(w.net.delay())
		}
	}
	l.die()
}

// die ends a leadership without notifications because its process died.
func (l *leadership) die() {
	l.over = true
	for _, d := range l.dials {
		d.over = true
	}
	if l.p.lead == l {
		l.p.lead = nil
	}
}

// operate submits an operator's command and ignores the response.
func (l *leadership) operate(c fsm.Command) { l.event(leader.Asked{ID: l.w.id(), Command: c}) }

func (l *leadership) up(s *stream) {
	if l.over || l.shell == nil {
		return
	}
	l.streams[s.id] = s
	l.event(leader.StreamUp{Stream: s.id})
}

func (l *leadership) down(s *stream) {
	delete(l.streams, s.id)
	l.event(leader.StreamDown{Stream: s.id})
}

// dial is a probe under way (P2).
type dial struct {
	leader.Probe
	l    *leadership
	over bool
}

func newDial(l *leadership, p leader.Probe) *dial {
	d := &dial{Probe: p, l: l}
	d.try()
	return d
}

// redial re-dials a held connection after it was reset.
func (d *dial) redial() { d.l.w.after(d.l.w.upTo(millisecond), tagProbe, d.try) }

// try dials: refused if nothing listens, held if something does, no answer otherwise.
func (d *dial) try() {
	w := d.l.w
	if d.over || d.l.over {
		return
	}
	var to *host
	for _, h := range w.hosts {
		if h.addr == d.Addr {
			to = h
		}
	}
	w.after(w.net.delay(), tagProbe, func() {
		switch cut := !w.net.joined(d.l.p.h, to); {
		case d.over || d.l.over:
		case cut && w.plan.Tunnels:
			d.over = true
			d.l.post(w.net.delay(), d.refused(nil))
		case cut:
			d.over = true
			d.l.post(w.between(100*millisecond, 400*millisecond), leader.Probed{Node: d.Node, Session: d.Session})
		case to.refuses():
			d.over = true
			d.l.p.post(w.net.delay()+w.upTo(w.plan.Answers), tagRaft, sourceRaft, func() { d.l.event(d.refused(to.crash)) })
		default:
			to.dials = append(to.dials, d)
		}
	})
}

// refused reports proof of death for the session that was read before the dial.
func (d *dial) refused(x *sup.Crash) leader.Probed {
	p := leader.Probed{Node: d.Node, Session: d.Session, Refused: true, Crash: x}
	if d.l.w.mutant.is("probe_any_session") {
		p.Session = d.l.p.rep.state.Node(d.Node).Session
	}
	return p
}
