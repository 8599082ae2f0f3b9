package sim

import (
	"slices"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// keeper holds the records from which a node continues after a crash. It lasts from a boot until the node
// is killed together with it.
type keeper struct {
	committed bool
	agent     agent.Record
	tasks     []agent.Survivor

	// recovering lasts from a crash until the next process has called the roll. The guardian holds the exits
	// meanwhile.
	recovering bool
	exits      []agent.Event
}

func (k *keeper) find(key sup.Key, inc sup.Incarnation) int {
	return slices.IndexFunc(k.tasks, func(t agent.Survivor) bool { return t.Key == key && t.Inc == inc })
}

func (k *keeper) recordTask(s lease.Spawn) { k.tasks = append(k.tasks, agent.Survivor{Spawn: s}) }

func (k *keeper) recordStop(key sup.Key, inc sup.Incarnation) {
	if i := k.find(key, inc); i >= 0 {
		k.tasks[i].Stopping = true
	}
}

func (k *keeper) forgetTask(key sup.Key, inc sup.Incarnation) {
	if i := k.find(key, inc); i >= 0 {
		k.tasks = slices.Delete(k.tasks, i, i+1)
	}
}

// crashNode crashes a process at once, or in the middle of its next step that starts or stops something.
func (w *World) crashNode(h *host) bool {
	p := h.proc
	if p == nil || !h.keeper.committed {
		return false
	}
	if w.percent(50) && !p.paused {
		p.agent.crashesInStep = true
	} else {
		p.crash()
	}
	return true
}

// crashPoint returns after how many of a step's actions the process crashes, or -1.
func (a *agentDriver) crashPoint(actions []agent.Action) int {
	matters := func(act agent.Action) bool {
		switch act.(type) {
		case agent.Spawn, agent.Stop, agent.Kill, agent.Fence, agent.RestartProgress:
			return true
		}
		return false
	}
	if w := a.p.h.w; a.crashesInStep && !w.calm && slices.ContainsFunc(actions, matters) {
		return w.rng.IntN(len(actions) + 1)
	}
	return -1
}

// perform records the machine and carries out the actions of a step, unless the process ends meanwhile.
func (a *agentDriver) perform(actions []agent.Action) {
	h, crashAt := a.p.h, a.crashPoint(actions)
	if !h.w.mutant.is("record_after_actions") {
		h.keeper.agent = a.machine.Record()
	}
	for i, act := range actions {
		if i == crashAt {
			break
		}
		a.do(act)
		if a.p.dead {
			return
		}
	}
	if crashAt >= 0 {
		a.p.crash()
		return
	}
	h.keeper.agent = a.machine.Record()
}

// crash ends a process whose keeper starts another. The port, the guardian and the commands remain. The
// actors, and the events that the runner had read, do not.
func (p *process) crash() {
	h, w := p.h, p.h.w
	w.stats.Crashes++
	for _, t := range h.keeper.tasks {
		if p.leaving && t.Stopping { // the next process is not leaving, but these stops continue
			w.ledger.moves(t.Key, t.Inc)
		}
	}
	p.end()
	next := p.replace()
	w.tracef("%s process %d crashes, and its keeper starts process %d", h.name, p.id, next.id)
	h.keeper.recovering = true
	if next.rep != nil {
		w.raft.join(next.rep)
	}
	next.pause()
	next.post(0, tagBoot, sourceSignal, next.reclaim)
	w.after(w.gap(), tagBoot, next.resume)
	h.changed()
}

// reclaim calls the roll, and starts the agent with the commands that have records.
func (p *process) reclaim() {
	h, w, r, k := p.h, p.h.w, p.runner, &p.h.keeper
	remains := agent.Remains{Commands: k.tasks}
	if g := r.own(); w.plan.commands() {
		switch {
		case g == nil || g.paused:
			p.giveUp()
			return
		case g.last >= w.now: // the roll follows the orders of the crashed process
			p.post(g.last-w.now+1, tagBoot, sourceSignal, p.reclaim)
			return
		case g.armed && !g.fired && !r.isFenced:
			remains.Deadline = g.deadline
		}
	}
	for _, l := range h.living(command) {
		if k.find(l.key, l.inc) < 0 {
			w.fail("I3", "%s %s runs on %s without a record", l.key, l.inc, h.name)
		}
	}
	cfg := p.agent.config()
	cfg.CrashReport = "a simulated crash"
	m, l := agent.Recover(cfg, k.agent, remains, h.local())
	p.agent.machine, k.agent, k.recovering = m, m.Record(), false
	if l.Deadline > h.local() {
		w.stats.Continued++
	}
	if !l.Session.IsZero() {
		r.lease(l)
	}
	p.repeatReports()
	p.agent.run()
}

// repeatReports tells the new agent what has become of each recorded command.
func (p *process) repeatReports() {
	r, k := p.runner, &p.h.keeper
	for _, t := range k.tasks {
		isItsExit := func(ev agent.Event) bool {
			e, ok := ev.(agent.Ended)
			return ok && e.Key == t.Key && e.Inc == t.Inc
		}
		switch l, exit := r.find(t.Key, t.Inc), slices.IndexFunc(k.exits, isItsExit); {
		case l != nil && l.inited:
			r.report(0, agent.Started{Key: t.Key, Inc: t.Inc})
		case l != nil:
		case exit >= 0:
			r.report(0, k.exits[exit])
		default:
			r.ended(t.Key, t.Inc, sup.ExitNodeDown, false)
		}
	}
	k.exits = nil
}

// giveUp kills the commands of a guardian that does not answer, and exits together with the keeper.
func (p *process) giveUp() {
	for _, l := range p.h.living(command) {
		l.end(sup.ExitKilled)
	}
	p.h.kill(p.h.w.between(100*millisecond, 500*millisecond))
}
