package sim

import sup "github.com/supnode/supnode/supervisor"

// guardian is the small process that holds a node's commands, its deadline and its port (A6, P0).
type guardian struct {
	h        *host
	p        *process // that it serves
	alive    bool
	paused   bool
	orphaned bool // its supnode has exited, so it kills all commands and exits
	session  sup.Session
	deadline int64 // local; the shared timer
	armed    bool
	fired    bool
	waiting  []func() // messages received while paused
	timer    uint64   // the newest timer check
	last     int64    // when the newest message arrives: the socket keeps their order
	fences   int      // fence messages executed
}

// deliver delivers a control message. A paused guardian receives it when it resumes.
func (g *guardian) deliver(d int64, do func()) {
	g.last = max(g.last+1, g.h.w.now+d)
	g.turn(g.last, do)
}

// turn schedules a guardian action at a simulation time, or when it resumes.
func (g *guardian) turn(at int64, do func()) {
	g.h.w.at(at, tagGuardian, func() {
		switch {
		case !g.alive:
		case g.paused:
			g.waiting = append(g.waiting, do)
		default:
			do()
		}
	})
}

// renew sets the shared timer without the guardian's help. It reports a lapse if the timer had
// expired.
func (g *guardian) renew(s sup.Session, deadline int64) (lapsed bool) {
	if g.session == s && g.armed && (g.fired || g.h.local() >= g.deadline) && !g.h.w.mutant.is("guardian_no_deadline") {
		return true
	}
	if g.session != s {
		g.session, g.fired = s, false
	}
	g.deadline, g.armed = deadline, true
	w := g.h.w
	g.timer++
	mine := g.timer
	g.turn(max(w.now, g.h.clock.when(deadline))+w.late(), func() {
		if g.timer == mine {
			g.onDeadline()
		}
	})
	return false
}

// onDeadline kills the commands at the deadline, independently of supnode.
func (g *guardian) onDeadline() {
	if !g.armed || g.fired || g.h.local() < g.deadline || g.h.w.mutant.is("guardian_no_deadline") {
		return
	}
	g.fired = true
	w := g.h.w
	w.tracef("%s guardian: deadline, %d commands", g.h.name, len(g.h.living(command)))
	g.p.runner.lapsed()
	g.killAll(g.p.runner.fence / 2)
}

// killAll kills the commands within d. Keep commands die only with supnode.
func (g *guardian) killAll(d int64) {
	for _, l := range g.h.living(command) {
		if l.spared() && !g.orphaned {
			continue
		}
		l.cancelled, l.stopping = true, true
		l.kill(g.h.w.upTo(d), sup.ExitKilled)
	}
}

// open reports whether the guardian accepts a spawn. It checks its timer before each one.
func (g *guardian) open() bool {
	if g.h.w.mutant.is("guardian_no_deadline") {
		return g.armed
	}
	return g.armed && !g.fired && g.h.local() < g.deadline
}

// orphan handles the exit of supnode: the guardian kills all commands and then releases the port
// and lock.
func (g *guardian) orphan() {
	w := g.h.w
	g.turn(w.now+w.between(100*microsecond, 2*millisecond), func() {
		g.orphaned = true
		if w.plan.SlowKill {
			g.killAll(300 * millisecond)
		} else {
			g.killAll(10 * millisecond)
		}
		g.reaped()
	})
}

// reaped exits an orphaned guardian once its commands have exited.
func (g *guardian) reaped() {
	if g.orphaned && g.alive && len(g.h.living(command)) == 0 {
		g.alive = false
		g.h.w.tracef("%s guardian exits", g.h.name)
		if g.h.guard == g {
			g.h.guard = nil
		}
		g.h.changed()
	}
}

// pause is SIGSTOP of the guardian.
func (g *guardian) pause() {
	g.h.w.tracef("%s guardian stopped", g.h.name)
	g.paused = true
	g.h.exemptCommands()
}

// resume simulates SIGCONT. The timer is checked first.
func (g *guardian) resume() {
	if !g.paused {
		return
	}
	g.paused = false
	if !g.alive {
		return
	}
	g.h.w.tracef("%s guardian continues", g.h.name)
	g.h.endExemption()
	g.onDeadline()
	held := g.waiting
	g.waiting = nil
	for _, do := range held {
		if g.alive {
			do()
		}
	}
}

// exemptCommands exempts commands from the overlap check while neither supnode nor its guardian can run
// (protocol.md, What is not promised).
func (h *host) exemptCommands() {
	if g := h.guard; g == nil || !g.alive || !g.paused || h.proc == g.p && !h.proc.paused {
		return
	}
	for _, l := range h.living(command) {
		l.excused = true
	}
}

// endExemption ends that exemption. Overdue commands must exit within F.
func (h *host) endExemption() {
	h.w.after(h.w.raft.lease().Fence(), tagGuardian, func() {
		if g := h.guard; g != nil && g.paused && (h.proc != g.p || h.proc.paused) {
			return
		}
		for _, l := range h.living(command) {
			if l.excused {
				h.w.ledger.write(l)
				l.excused = false
				h.w.ledger.overlap(l, "guarded again")
			}
		}
	})
}
