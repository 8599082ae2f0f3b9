package sim

import (
	"slices"

	"github.com/supnode/supnode/internal/lease"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

// runner simulates the agent's runners: commands run through the guardian, and Go behaviors in the
// process. Results arrive as events.
type runner struct {
	p        *process
	session  sup.Session
	deadline int64         // local; of the newest lease
	fence    int64         // F
	asked    []agent.Spawn // commands that no guardian has acknowledged yet
	fences   int
	isFenced bool // the last lease has ended
}

func newRunner(p *process) *runner { return &runner{p: p, fence: p.h.w.raft.lease().Fence()} }

// newGuardian starts a guardian once the previous one's commands have exited.
func (r *runner) newGuardian() {
	h := r.p.h
	h.guard = &guardian{h: h, p: r.p, alive: true}
	h.w.tracef("%s guardian starts", h.name)
	if !r.session.IsZero() {
		h.guard.renew(r.session, r.deadline)
	}
	held := r.asked
	r.asked = nil
	for _, s := range held {
		r.spawn(s)
	}
}

// own returns this process's guardian, or nil if it has died.
func (r *runner) own() *guardian {
	if g := r.p.h.guard; g != nil && g.p == r.p && g.alive {
		return g
	}
	return nil
}

// report delivers an event to the agent.
func (r *runner) report(d int64, ev agent.Event) {
	k := &r.p.h.keeper
	if k.recovering && !r.p.dead {
		k.exits = append(k.exits, ev)
		return
	}
	r.p.post(d, tagRunner, sourceRunner, func() {
		if e, ok := ev.(agent.Ended); ok {
			k.forgetTask(e.Key, e.Inc)
		}
		r.p.agent.step(ev)
	})
}

func (r *runner) ended(k sup.Key, inc sup.Incarnation, why sup.ExitReason, initFailed bool) {
	w := r.p.h.w
	exit := agent.Ended{Key: k, Inc: inc, Reason: why, Detail: string(why), InitFailed: initFailed}
	if w.plan.Functions && initFailed && k.Supervisor != cronSupervisor { // attemptStarted knows no refunds
		exit.Cause, exit.Undecodable = causeUndecodable, !w.mutant.is("undecodable_is_crash")
	}
	longest := 500 * microsecond
	if w.plan.LateExits && r.isFenced {
		longest = 3 * r.fence
	}
	r.report(w.upTo(longest), exit)
}

func (r *runner) lapsed() {
	r.p.h.w.stats.Lapses++
	r.report(r.p.h.w.upTo(millisecond), agent.GuardianLapsed{Session: r.session})
}

// onGuardianLost handles the guardian's death: supnode kills all descendants, reports them lost and
// starts a new guardian.
func (r *runner) onGuardianLost(lost []*life) {
	w := r.p.h.w
	r.p.post(w.between(10*millisecond, 30*millisecond), tagRunner, sourceRunner, func() {
		for _, l := range lost {
			l.end(sup.ExitNodeDown)
			r.ended(l.key, l.inc, sup.ExitNodeDown, false)
		}
		for _, s := range r.asked {
			r.ended(s.Key, s.Inc, sup.ExitNodeDown, false)
		}
		r.asked = nil
		r.report(w.between(millisecond, 5*millisecond), agent.GuardianLost{})
		r.p.post(w.between(10*millisecond, 40*millisecond), tagRunner, sourceRunner, r.newGuardian)
	})
}

// answered removes a pending command. It returns false if the command was abandoned.
func (r *runner) answered(k sup.Key, inc sup.Incarnation) bool {
	for i, s := range r.asked {
		if s.Key == k && s.Inc == inc {
			r.asked = append(r.asked[:i:i], r.asked[i+1:]...)
			return true
		}
	}
	return false
}

func (r *runner) lease(l agent.Lease) {
	r.isFenced = false
	r.session, r.deadline, r.fence = l.Session, l.Deadline, l.Fence
	if g := r.own(); g != nil && g.renew(l.Session, l.Deadline) {
		r.lapsed()
	}
}

func (r *runner) spawn(s agent.Spawn) {
	w := r.p.h.w
	if s.Behavior == behaviorGo {
		r.fork(s.Spawn, inProcess)
		return
	}
	r.asked = append(r.asked, s)
	if k := &r.p.h.keeper; k.find(s.Key, s.Inc) < 0 { // a new guardian gets the spawn again
		k.recordTask(s.Spawn)
	}
	g := r.own()
	if g == nil {
		return
	}
	g.deliver(w.between(200*microsecond, 3*millisecond), func() {
		switch {
		case g.orphaned || !r.answered(s.Key, s.Inc):
		case !g.open() || g.session != s.Session && !w.mutant.is("guardian_no_deadline"):
			r.ended(s.Key, s.Inc, sup.ExitError, true)
		default:
			r.fork(s.Spawn, command)
		}
	})
}

// fork starts a child.
func (r *runner) fork(s lease.Spawn, kind lifeKind) {
	w := r.p.h.w
	if r.p.dead {
		return
	}
	l := &life{w: w, h: r.p.h, p: r.p, kind: kind, key: s.Key, inc: s.Inc, session: s.Session, args: s.Args, startedAt: w.now}
	l.keep, l.forgotten = s.Keep, s.Keep && w.now < w.oldLeasesEnd
	l.stubborn = w.percent(w.plan.Stubborn)
	l.hung = kind == inProcess && l.stubborn && w.percent(20)
	r.p.h.lives = append(r.p.h.lives, l)
	w.ledger.checkStart(l)
	w.checkMember(l)
	w.attemptStarted(l, s.Attempt)
	fails := !w.calm && w.percent(w.plan.InitFails)
	w.after(w.between(300*microsecond, 60*millisecond), tagRunner, func() {
		switch {
		case l.dead || l.stopping || l.cancelled:
		case fails:
			l.end(sup.ExitError)
		case w.initService(l), w.initMigration(l), r.initDeaf(l):
		default:
			l.inited = true
			w.mayPanic(l)
			w.ledger.inited(l)
			w.runSleeper(l, s.Alarms)
			w.runTrader(l, s.State)
			if !r.p.dead {
				r.report(w.upTo(500*microsecond), agent.Started{Key: l.key, Inc: l.inc})
			}
		}
	})
	if w.plan.Crash > 0 {
		w.after(w.between(millisecond, 2*w.plan.Crash), tagRunner, func() {
			if l.dead || !l.inited || w.calm || l.suspended {
				return
			}
			l.end(pick(w, []sup.ExitReason{sup.ExitError, sup.ExitError, sup.ExitNormal}))
		})
	}
}

func (r *runner) find(k sup.Key, inc sup.Incarnation) *life {
	for _, l := range r.p.h.lives {
		if l.key == k && l.inc == inc && l.p == r.p {
			return l
		}
	}
	return nil
}

// reach performs an action on a running child, through the guardian if it is a command.
func (r *runner) reach(k sup.Key, inc sup.Incarnation, do func(*life)) {
	w := r.p.h.w
	l := r.find(k, inc)
	if l == nil || l.kind == command {
		g := r.own()
		if g == nil { // its death has ended every command
			if r.answered(k, inc) {
				r.ended(k, inc, sup.ExitKilled, false)
			}
			return
		}
		g.deliver(w.upTo(millisecond), func() {
			if l := r.find(k, inc); l != nil {
				do(l)
			}
		})
		return
	}
	do(l)
}

func (r *runner) stop(s agent.Stop) {
	w := r.p.h.w
	r.p.h.keeper.recordStop(s.Key, s.Inc)
	r.reach(s.Key, s.Inc, func(l *life) {
		if l.dead || l.stopping {
			return
		}
		w.checkShutdownOrder(l, s.Timeout)
		w.checkBudget(l)
		w.checkLastReplica(l)
		w.ledger.asksToStop(l)
		l.stopping = true
		switch {
		case s.Timeout == 0 && l.kind == command:
			l.kill(w.upTo(5*millisecond), sup.ExitKilled)
		case l.hasSurvivor():
			l.kill(s.Timeout, sup.ExitShutdown)
		case s.Timeout < 0 || !l.stubborn:
			l.kill(w.between(millisecond, 150*millisecond), sup.ExitShutdown)
		case l.kind == command:
			l.kill(s.Timeout+w.upTo(5*millisecond), sup.ExitKilled)
		default: // a Go behavior cannot be killed
			l.kill(s.Timeout+w.upTo(second), sup.ExitKilled)
		}
	})
}

func (r *runner) kill(k agent.Kill) {
	w := r.p.h.w
	r.reach(k.Key, k.Inc, func(l *life) {
		l.stopping = true
		switch {
		case l.kind == command:
			l.kill(w.upTo(5*millisecond), sup.ExitKilled)
		case l.hung:
			l.kill(w.upTo(second), sup.ExitKilled)
		default:
			l.kill(w.upTo(50*millisecond), sup.ExitKilled)
		}
	})
}

// fenceAll stops all children (A3). The guardian kills the commands, and supnode kills any that
// remain at deadline + F/2. Go behaviors are canceled, and the process exits if one does not
// return.
func (r *runner) fenceAll() {
	w, h := r.p.h.w, r.p.h
	w.tracef("%s fences", h.name)
	slowest := r.fence
	if w.plan.Keep.Undisturbed { // an actor that misses the budget ends the node, and keep commands with it (A3)
		slowest /= 2
	}
	for _, l := range h.living(inProcess) {
		l.cancelled, l.stopping = true, true
		if !l.hung {
			l.kill(w.upTo(slowest), sup.ExitKilled)
		}
	}
	r.fences++
	r.isFenced = true
	mine, session, asked := r.fences, r.session, r.own()
	if asked != nil {
		asked.deliver(w.upTo(2*millisecond), func() {
			asked.fences = mine
			asked.killAll(r.fence / 3)
		})
	}
	second := max(h.clock.when(r.deadline+r.fence/2), w.now+10*millisecond)
	r.p.post(min(second-w.now, r.fence/2)+w.upTo(millisecond), tagRunner, sourceRunner, func() {
		for _, l := range h.living(command) {
			if l.session == session && !l.spared() && !l.hasDaemon() {
				l.stopping = true
				l.kill(w.upTo(r.fence/4), sup.ExitKilled)
			}
		}
		if asked != nil && asked.alive && asked.fences < mine && !r.verifyCommands() {
			h.killGuardian()
		}
	})
}

// hasDaemon reports whether a process of the command has left its group, so that only the guardian can kill it.
func (l *life) hasDaemon() bool { return l.w.plan.LateExits && l.stubborn }

// verifyFence reports whether no fenced child can run any more (A3).
func (r *runner) verifyFence() bool {
	h := r.p.h
	return r.verifyCommands() && (len(h.living(inProcess)) == 0 || h.w.mutant.is("verification_ignores_actors"))
}

// verifyCommands reports whether every fenced command has been forked and killed.
func (r *runner) verifyCommands() bool {
	mayRun := func(l *life) bool {
		overlooked := l.hasDaemon() && l.w.mutant.is("verification_ignores_daemons")
		return !l.spared() && l.dies == 0 && !overlooked
	}
	return len(r.asked) == 0 && !slices.ContainsFunc(r.p.h.living(command), mayRun)
}
