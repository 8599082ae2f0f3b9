package sim

import (
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/node/internal/agent"
)

// extension is the length of an extended lease. It is longer than any TTL of the plan.
func (p *Plan) extension() int64 { return 4 * p.Settings.LeaseTTL }

// restartInPlace asks a node to restart in place (U1–U5).
func (w *World) restartInPlace(h *host) bool {
	p := h.proc
	if p == nil || p.paused || p.agent.machine == nil || p.agent.restarting || h.reads < format.Version {
		return false
	}
	if w.plan.KeepsLeases && w.now < 2*second { // leases need a leader and a session first
		return false
	}
	w.tracef("%s is asked to restart in place", h.name)
	p.agent.restarting = true
	p.agent.step(agent.Restart{To: fsm.Restarting{Level: uint64(h.reads)}, Within: w.between(500*millisecond, 3*second)})
	return true
}

// restartProgress does the node's part of a restart, which may fail until the execve.
func (a *agentDriver) restartProgress(act agent.RestartProgress) {
	p, w := a.p, a.p.h.w
	if act.Failure != "" {
		a.restarting = false
		return
	}
	if act.Ready && w.restartSteps[a.restartStep.Session] < a.restartStep.Seq {
		w.fail("U4", "%s relies on an extension that is not committed", p.h.name)
	}
	p.post(w.upTo(50*millisecond), tagBoot, sourceSignal, func() {
		switch {
		case !a.restarting:
		case w.percent(10):
			a.step(agent.CancelRestart{Why: "an error"})
		case act.Ready:
			a.step(agent.Tick{})
			if state, err := a.machine.Export(); err != nil {
				a.step(agent.CancelRestart{Why: err.Error()})
			} else if !p.dead {
				p.exec(state)
			}
		case p.lead != nil && len(w.raft.conf) > 1:
			w.raft.electAny(p)
		}
	})
}

// exec replaces the process. The next one inherits the port, the guardian, the commands and the
// runner's pending events, and does nothing until it has started.
func (p *process) exec(state []byte) {
	h, w := p.h, p.h.w
	w.stats.Execs++
	if actors := h.living(inProcess); len(actors) > 0 {
		w.fail("U3", "%s replaces its process while %s runs in it", h.name, actors[0].key)
	}
	p.end()
	next := p.replace()
	w.tracef("%s process %d becomes process %d", h.name, p.id, next.id)
	p.next = next
	for _, d := range p.backlog {
		if d.source == sourceRunner {
			next.backlog = append(next.backlog, d)
		}
	}
	m, err := agent.Import(next.agent.config(), state)
	if err != nil {
		w.fail("U5", "%s: %v", h.name, err)
	}
	next.agent.machine = m
	if next.rep != nil {
		w.raft.join(next.rep)
	}
	next.pause()
	next.post(0, tagBoot, sourceSignal, next.agent.run)
	w.after(w.gap(), tagBoot, next.resume)
	h.changed()
}

// replace returns a process that inherits the port, the guardian and the commands of p, which has ended.
func (p *process) replace() *process {
	h, next := p.h, newProcess(p.h)
	h.proc, next.listening = next, true
	next.runner, p.runner.p = p.runner, next
	if g := h.guard; g != nil && g.p == p {
		g.p = next
	}
	for _, l := range h.living(command) {
		l.p = next
	}
	return next
}

// gap draws the time that a process needs to start: usually little, and sometimes more than a lease
// or even an extension.
func (w *World) gap() int64 {
	ttl := w.plan.Settings.LeaseTTL
	switch {
	case w.plan.KeepsLeases:
		return w.between(ttl, ttl*14/10)
	case w.calm || w.percent(50):
		return w.upTo(ttl / 4)
	}
	return w.upTo(w.plan.extension() * 3 / 2)
}

// replayRestartSteps makes Apply accept the steps of a restart in any order.
func replayRestartSteps(s *fsm.State, c *fsm.RestartStep) {
	if n := s.Node(c.Node); n != nil && c.Seq < n.RestartSeq {
		c.Seq = n.RestartSeq + 1
	}
}
