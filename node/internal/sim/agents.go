package sim

import (
	"cmp"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
)

// agentDriver drives a process's agent state machine: its timer, stream and runners.
type agentDriver struct {
	p       *process
	machine *agent.Machine
	stream  *stream // nil = none
	dialing bool
	granted uint64 // the newest renewal that was answered
	wake    uint64 // the newest timer
	over    bool

	busyUntil      int64 // see bulkPlan
	changedCluster bool
	crashesInStep  bool             // see crashNode
	restarting     bool             // in place
	restartStep    *fsm.RestartStep // the newest
}

func newAgentDriver(p *process) *agentDriver { return &agentDriver{p: p} }

// begin creates the state machine of a newly started process.
func (a *agentDriver) begin() {
	a.machine = agent.New(a.config())
	a.p.h.keeper.committed = true
	a.run()
}

func (a *agentDriver) config() agent.Config {
	h := a.p.h
	w := h.w
	return agent.Config{
		Node: h.name, ID: h.identity(), Instance: h.instance(), Loopback: h.loopback(), Addr: h.addr, Voter: h.disk.runs,
		Tags: h.tags(), Behaviors: w.plan.behaviors(), Level: h.level(),
		Settings: w.plan.Settings, Gen: h.gen, Seed: w.rng.Uint64(), Mutant: agent.Mutant(w.mutant.agent()),
		Extension: w.plan.extension(),
	}
}

func (a *agentDriver) run() {
	a.step(agent.Tick{})
	a.dial(0)
}

// step passes an event to the state machine.
func (a *agentDriver) step(ev agent.Event) {
	if a.p.dead || a.machine == nil || a.over {
		return
	}
	w := a.p.h.w
	evs := []agent.Event{ev}
	if r := a.p.runner; r.isFenced && r.verifyFence() {
		evs = append(evs, agent.FenceVerified{})
	}
	a.perform(a.machine.StepAll(evs, a.p.h.local()))
	if w.tracing() && !a.p.dead {
		if _, tick := ev.(agent.Tick); !tick {
			w.tracef("%s agent <- %s", a.p.h.name, show(ev))
		}
	}
}

func (a *agentDriver) do(act agent.Action) {
	h := a.p.h
	w := h.w
	if w.tracing() {
		if _, wake := act.(agent.Wake); !wake {
			w.tracef("%s agent -> %s", h.name, show(act))
		}
	}
	switch act := act.(type) {
	case agent.Send:
		if len(act.Frame.Reports) > lease.MaxBatch {
			w.fail("bound", "%s sends %d reports in a frame", h.name, len(act.Frame.Reports))
		}
		a.restartStep = cmp.Or(act.Frame.RestartStep, a.restartStep)
		if s := a.stream; s != nil && s.id == act.Stream {
			s.frame(act.Frame)
			a.awaitGrant(s, act.Frame.Renew)
		}
	case agent.Hangup:
		if s := a.stream; s != nil && s.id == act.Stream {
			a.hangUp(s)
		}
	case agent.Spawn:
		w.stats.Spawns++
		a.chargeStart()
		a.p.runner.spawn(act)
	case agent.RestartProgress:
		a.restartProgress(act)
	case agent.Stop:
		if l := a.p.runner.find(act.Key, act.Inc); a.restarting && (l == nil || l.kind == inProcess) {
			w.ledger.moves(act.Key, act.Inc)
		}
		a.p.runner.stop(act)
	case agent.Offer:
		w.offer(a.p.runner.find(act.Key, act.Inc), act)
	case agent.Kill:
		a.p.runner.kill(act)
	case agent.Lease:
		a.p.runner.lease(act)
	case agent.Fence:
		w.stats.Fenced++
		w.checkLapse(h)
		a.p.runner.fenceAll()
	case agent.Exit:
		w.tracef("%s exits: %s", h.name, act.Why)
		w.stats.Exits++
		h.kill(w.between(100*millisecond, 500*millisecond))
	case agent.Left:
		w.tracef("%s has left, kept %v", h.name, act.Kept)
		if w.plan.Shutdown {
			a.idleAfterShutdown()
			return
		}
		h.away = true
		h.kill(-1)
		if w.calm {
			h.bootIn(w.between(100*millisecond, 500*millisecond))
		}
	case agent.Rejected:
		if act.Copy {
			w.discardCopy(h)
			return
		}
		switch {
		case h.reads < format.Version:
		case a.changedCluster && strings.Contains(act.Why, "restart supnode"): // Q6
		case h.emptied && w.stats.Restores+w.stats.Recoveries > 0: // the backup predates its new disk, so the operator follows the advice in the error
			w.operate(fsm.Command{ForgetNode: &fsm.ForgetNode{Node: h.name}}, nil)
		default:
			w.fail("I4", "the cluster refuses %s: %s", h.name, act.Why)
		}
		h.install(format.Version) // E2
	case agent.Remember:
		h.gen = max(h.gen, act.Gen)
	case agent.Wake:
		a.wake++
		mine := a.wake
		d := max(0, h.clock.when(act.At)-w.now) + w.late()
		a.p.post(d, tagWake, sourceTimer, func() {
			if a.wake == mine {
				a.step(agent.Tick{})
			}
		})
	}
}

func (a *agentDriver) hangUp(s *stream) {
	s.agentLearns(0)
	s.leaderLearns(s.n.delay())
}

// up handles a newly opened stream.
func (a *agentDriver) up(s *stream) {
	a.stream = s
	a.step(agent.StreamUp{Stream: s.id})
}

// down handles the loss of a stream.
func (a *agentDriver) down(s *stream) {
	if a.stream == s {
		a.stream = nil
	}
	a.step(agent.StreamDown{Stream: s.id})
	a.dial(a.p.h.w.between(millisecond, 20*millisecond))
}

func (a *agentDriver) received(stream uint64, f lease.ToAgent) {
	if f.Grant != nil {
		a.granted = f.Grant.Seq
	}
	if r := f.RestartStep; r != nil && a.p.h.w.mutant.is("restart_refusal_ignored") {
		f.RestartStep = &lease.RestartReply{Session: r.Session, Seq: r.Seq}
	}
	a.step(agent.Received{Stream: stream, Frame: f})
}

// dial looks for a leader until it has one.
func (a *agentDriver) dial(d int64) {
	if a.dialing || a.stream != nil {
		return
	}
	a.dialing = true
	w := a.p.h.w
	a.p.post(d, tagStream, sourceTimer, func() {
		l := w.leaderHint()
		via, ok := w.net.route(a.p.h, l)
		switch {
		case a.dialsRebuiltCluster() || !ok || a.p.h.cluster != w.clusters && a.machine.Status().Live: // Q3
			a.dialing = false
			a.dial(w.between(10*millisecond, 50*millisecond))
		case l.p.paused: // the kernel accepts the connection, but the process does not respond
			a.dialing = false
			a.dial(w.between(100*millisecond, 300*millisecond))
		default:
			a.followRecovery()
			a.p.post(w.net.handshake(via), tagStream, sourceTimer, func() {
				a.dialing = false
				via, ok := w.net.route(a.p.h, l)
				if l.shell == nil || l.over || !ok || a.stream != nil {
					a.dial(w.between(10*millisecond, 50*millisecond))
					return
				}
				w.net.open(a.p, l, via)
			})
		}
	})
}

// leave starts a graceful leave.
func (a *agentDriver) leave(by int64) {
	a.p.leaving = true
	a.step(agent.Leave{By: a.p.h.local() + by})
}

// leaderHint returns a leader hint: usually the newest leader, sometimes a deposed one.
func (w *World) leaderHint() *leadership {
	var best *leadership
	for _, h := range w.hosts {
		if h.proc == nil || h.proc.lead == nil || h.proc.lead.shell == nil || h.proc.lead.over {
			continue
		}
		l := h.proc.lead
		if best == nil || (l.term > best.term) != w.percent(15) {
			best = l
		}
	}
	return best
}
