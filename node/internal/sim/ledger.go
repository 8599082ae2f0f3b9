package sim

import (
	"math"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// ledger records every run of a child and every acknowledgement. It checks I1–I3 at each point
// where they could be violated.
type ledger struct {
	w          *World
	facts      map[sup.Key]*fact
	order      []*fact // by first mention
	ackedIndex uint64  // the newest index acknowledged since the last restore

	kin      map[sup.Name][]*fact // by supervisor
	branches []*clientSupervisor  // sub-supervisors
	families map[sup.Name]*clientSupervisor
	starts   map[string]*clientChild // by the key of the request
	windows  windows
	leaving  map[sup.Session]bool // left gracefully
}

// fact is the ledger's record of one child.
type fact struct {
	key          sup.Key
	live         []*life
	newest       sup.Incarnation // ever started
	incarnations []sup.Incarnation
	ran          []sup.Incarnation // whose init returned
	register     sup.Incarnation   // the fenced register: the newest incarnation that wrote
	session      sup.Session       // of the run that exited last
	fenced       int64             // true time at which a fence ended it; 0 = none did
	ends         int               // runs that exited on their own or failed their init
	cleanEnd     bool              // the newest run exited normally on its own
	clean        bool              // any run did
	deaths       int
	startedAt    int64                    // true time of the newest start
	ended        int64                    // true time of the newest exit
	asked        int64                    // true time at which the supervisor stopped the run that exited last; 0 if it did not
	moved        map[sup.Incarnation]bool // incarnations selected for a move
	last         *life                    // the newest
	gone         bool                     // its termination was acknowledged, so it must not run
	goneAt       mark
	lost         bool   // the state of the last restore lacked it
	recreatedAt  uint64 // the entry that recreated its supervisor, after which its ID can be reused; 0 if none
	kid          *clientChild
	since        mark           // of the acknowledged start
	chosen       []sup.NodeName // by its custom selector, since its newest start
}

// mark is a position in the log's history.
type mark struct {
	epoch int
	index uint64
}

// undone reports whether a restore from b forgets m.
func (m mark) undone(b backup) bool {
	return m.epoch > b.epoch || m.epoch == b.epoch && m.index > b.index
}

func newLedger(w *World) ledger {
	return ledger{w: w, facts: map[sup.Key]*fact{}, kin: map[sup.Name][]*fact{}, families: map[sup.Name]*clientSupervisor{}, starts: map[string]*clientChild{}, leaving: map[sup.Session]bool{}}
}

func (g *ledger) fact(k sup.Key) *fact {
	f := g.facts[k]
	if f == nil {
		f = &fact{key: k}
		g.facts[k] = f
		g.order = append(g.order, f)
		g.kin[k.Supervisor] = append(g.kin[k.Supervisor], f)
	}
	return f
}

func (g *ledger) mark(o *fsm.Outcome) mark {
	m := mark{epoch: g.w.raft.epoch, index: g.w.raft.index}
	if o != nil {
		m.index = o.Index
	}
	return m
}

// checkStart checks a start: no other copy is running (I3a), the incarnation is new (I3b) and no
// termination was acknowledged (I2).
func (g *ledger) checkStart(l *life) {
	f := g.fact(l.key)
	if g.w.tracing() {
		g.w.tracef("%s START %s %s", l.h.name, l.key, l.inc)
	}
	if f.gone || g.w.raft.epoch == 0 && l.inc.Index < f.recreatedAt {
		g.w.fail("I2", "%s %s starts on %s after its termination was acknowledged", l.key, l.inc, l.h.name)
	}
	f.live = append(f.live, l)
	g.overlap(l, "started")
	if !f.newest.Less(l.inc) {
		g.w.fail("I3", "%s %s starts on %s after %s", l.key, l.inc, l.h.name, f.newest)
	}
	if !f.newest.IsZero() {
		g.w.stats.Moves++
	}
	g.startsAllowed(l)
	g.startsInOrder(l)
	g.startsAmongTrees(l)
	g.checkPlacement(l)
	l.wasDown = f.cleanEnd
	f.newest, f.cleanEnd, f.startedAt, f.last = l.inc, false, g.w.now, l
	f.incarnations = append(f.incarnations, l.inc)
	g.write(l)
}

// overlap checks that no other copy of the child is running.
func (g *ledger) overlap(l *life, why string) {
	for _, o := range g.fact(l.key).live {
		if o != l && o.counts() && l.counts() && !(o.allowsDuplicates() && l.allowsDuplicates() && o.h != l.h) {
			g.w.fail("I3", "two copies of %s: %s on %s (%s) and %s on %s", l.key, l.inc, l.h.name, why, o.inc, o.h.name)
		}
	}
}

// inited notes that an init returned.
func (g *ledger) inited(l *life) {
	f := g.fact(l.key)
	f.ran = append(f.ran, l.inc)
}

func (g *ledger) died(l *life, why sup.ExitReason) {
	f := g.fact(l.key)
	if g.w.tracing() {
		g.w.tracef("%s DEATH %s %s: %s", l.h.name, l.key, l.inc, why)
	}
	for i, o := range f.live {
		if o == l {
			f.live = append(f.live[:i:i], f.live[i+1:]...)
			break
		}
	}
	f.fenced, f.session = 0, l.session
	f.deaths++
	f.ended, f.asked = g.w.now, l.asked
	if l.cancelled && !l.excused {
		f.fenced = g.w.now
	}
	if own := !l.stopping && !l.cancelled && (why == sup.ExitError || why == sup.ExitNormal); own {
		f.ends++
		if l.inc == f.newest {
			f.cleanEnd = why == sup.ExitNormal
		}
		f.clean = f.clean || why == sup.ExitNormal
	}
}

// expired records the margin between a session's last fenced exit and its timeout.
func (g *ledger) expired(s sup.Session) {
	for _, f := range g.order {
		if f.fenced > 0 && f.session == s {
			g.w.stats.recordMargin(g.w.now - f.fenced)
		}
	}
}

// write writes to the fenced register, which rejects older incarnations.
func (g *ledger) write(l *life) {
	f := g.fact(l.key)
	if l.inc.Less(f.register) {
		g.w.stats.Refused++
		return
	}
	f.register = l.inc
}

// hasRun reports whether the incarnation with that token ran and its init returned.
func (f *fact) hasRun(token uint64) bool {
	for _, inc := range f.ran {
		if inc.Token() == token {
			return true
		}
	}
	return false
}

// holds records that a child exists as of o, unless its termination was requested meanwhile.
func (g *ledger) holds(k *clientChild, o *fsm.Outcome) {
	f := g.fact(k.key)
	f.kid, f.since = k, g.mark(o)
	if k.doomed && g.w.raft.epoch > 0 { // a restore may bring back its termination together with the response to its start
		return
	}
	if !k.ending && !f.gone {
		k.belief = present
	}
}

// markReverted records that a failed apply reverted a child to its exited state, because it did not start (S50)
// or crashed during its turn (S54).
func (g *ledger) markReverted(k *clientChild, p *sup.Problem) {
	f := g.fact(k.key)
	failedApply := p.Code == sup.CodeInitFailed && k.key == sup.Key{Supervisor: p.Supervisor, Child: p.Child}
	if f.last != nil && f.last.dead && (!f.last.inited || failedApply && !f.cleanEnd) {
		f.cleanEnd = f.last.wasDown
	}
}

// waitsAgain reports whether the start of a child may wait in a queue that a restore brought back, acknowledged or not.
func (g *ledger) waitsAgain(k *clientChild) bool {
	return g.w.raft.epoch > 0 && g.fact(k.key).since == mark{}
}

// startedChild checks that a child whose start was acknowledged has run (I1).
func (g *ledger) startedChild(k *clientChild, o *fsm.Outcome) {
	f := g.fact(k.key)
	g.holds(k, o)
	if k.spec.Supervisor == nil && !f.hasRun(o.Incarnation) {
		g.w.fail("I1", "the start of %s was acknowledged with incarnation %d, which never ran", k.key, o.Incarnation)
	}
}

// startedSupervisor checks that every child has run when a supervisor's start is acknowledged.
func (g *ledger) startedSupervisor(fam *clientSupervisor, kids []*clientChild, o *fsm.Outcome) {
	for _, k := range kids {
		f := g.fact(k.key)
		g.holds(k, o)
		for _, leaf := range g.below(k) {
			if len(leaf.ran) == 0 {
				g.w.fail("I1", "the start of supervisor %s was acknowledged, %s never ran", fam.name, leaf.key)
			}
		}
		if k.spec.Supervisor == nil && len(f.ran) == 0 {
			g.w.fail("I1", "the start of supervisor %s was acknowledged, %s never ran", fam.name, k.key)
		}
	}
}

// refusedSupervisor checks that a failed start leaves no child running (S12).
func (g *ledger) refusedSupervisor(fam *clientSupervisor, kids []*clientChild, p *sup.Problem) {
	for _, k := range kids {
		g.markTerminated(k, mark{g.w.raft.epoch, g.w.raft.index}, "the start of its supervisor failed: "+string(p.Code))
	}
}

// refusedChild checks that a failed start does not leave the child running (S31).
func (g *ledger) refusedChild(k *clientChild, p *sup.Problem) {
	if p.Code == sup.CodeSupervisorStopped || p.Code == sup.CodeMaxRestartsExceeded || p.Code == sup.CodeSupervisorNotFound {
		g.stoppedByItself(k.f, p)
	}
	// A child that was placed when its supervisor began to stop is stopped with it; the call fails before that.
	if p.Code == sup.CodeInitFailed || p.Code == sup.CodeNoAvailableNode {
		g.markTerminated(k, mark{g.w.raft.epoch, g.w.raft.index}, "its start failed")
	}
	if !k.ending {
		k.belief = absent
	}
}

// terminated records the outcome of a termination (I2).
func (g *ledger) terminated(k *clientChild, r fsm.Result) {
	if r.Problem == nil || !k.busy {
		k.belief = absent
	}
	if r.Problem != nil {
		switch r.Problem.Code {
		case sup.CodeChildNotFound: // it has not started yet, has already finished, or was lost in a restore
		default:
			g.stoppedByItself(k.f, r.Problem)
		}
		return
	}
	g.markTerminated(k, g.mark(r.Outcome), "its termination was acknowledged")
}

// restarted checks that a later incarnation has run when a restart is acknowledged (S33).
func (g *ledger) restarted(k *clientChild, r fsm.Result) {
	if r.Problem == nil {
		if f := g.fact(k.key); k.spec.Supervisor == nil && !f.hasRun(r.Outcome.Incarnation) {
			g.w.fail("I1", "the restart of %s was acknowledged with incarnation %d, which never ran", k.key, r.Outcome.Incarnation)
		}
		return
	}
	switch r.Problem.Code {
	case sup.CodeSupervisorStopped, sup.CodeMaxRestartsExceeded, sup.CodeSupervisorNotFound:
		g.stoppedByItself(k.f, r.Problem)
	}
}

// stoppedSupervisor checks that no child is running when a supervisor's stop is acknowledged.
func (g *ledger) stoppedSupervisor(fam *clientSupervisor, r fsm.Result) {
	if r.Problem != nil && r.Problem.Code != sup.CodeSupervisorStopped && r.Problem.Code != sup.CodeSupervisorNotFound &&
		r.Problem.Code != sup.CodeMaxRestartsExceeded {
		return
	}
	if r.Problem != nil {
		g.stoppedByItself(fam, r.Problem)
		return
	}
	for _, k := range fam.kids {
		g.markTerminated(k, g.mark(r.Outcome), "the stop of its supervisor was acknowledged")
	}
	for _, f := range g.kin[fam.name] { // also those whose start was never answered
		g.ends(f, g.mark(r.Outcome), "the stop of its supervisor was acknowledged")
	}
}

// stoppedByItself checks that a supervisor stopped without a request only because it exceeded its
// restart intensity or a restore lost it.
func (g *ledger) stoppedByItself(fam *clientSupervisor, p *sup.Problem) {
	if fam.over || p.Supervisor != "" && p.Supervisor != fam.name { // of a supervisor below it, whose start failed
		return
	}
	fam.over = true
	if g.w.raft.epoch > 0 {
		return
	}
	ends := 0
	for _, f := range g.kin[fam.name] {
		ends += f.ends
	}
	for _, b := range g.branches {
		if above, _ := b.name.Parent(); above.Supervisor == fam.name {
			ends += g.windows.lives(b.name)
		}
	}
	if ends > fam.limit && p.Code == sup.CodeSupervisorNotFound { // an apply recreated it, and that start failed
		return
	}
	if fam.spec.AutoShutdown != sup.NeverShutdown && (p.Code == sup.CodeSupervisorStopped || fam.changed > 0 && p.Code == sup.CodeSupervisorNotFound) {
		g.w.stats.Shutdowns++
		if !g.significantEnded(fam) {
			g.w.fail("S38", "supervisor %s stopped (%s), but no significant child has finished", fam.name, p.Code)
		}
		return
	}
	if ends <= fam.limit {
		g.w.fail("S15", "supervisor %s stopped (%s) after %d exits, but %d restarts are allowed", fam.name, p.Code, ends, fam.limit)
	}
}

// significantEnded reports whether a significant child may have exited permanently (S38).
func (g *ledger) significantEnded(fam *clientSupervisor) bool {
	for _, k := range fam.kids {
		f := g.fact(k.key)
		lost := slices.ContainsFunc(f.live, func(l *life) bool { return !l.counts() }) // with its node, whose process is paused
		if k.spec.Significant && (k.doomed || k.spec.Restart == sup.Temporary && (f.deaths > 0 || lost) || k.spec.Restart == sup.Transient && f.clean) {
			return true
		}
	}
	return false
}

// markTerminated records that a child must never run again.
func (g *ledger) markTerminated(k *clientChild, at mark, why string) {
	k.belief = absent
	if k.key.Child == "" { // its start was refused before it had an id
		return
	}
	f := g.fact(k.key)
	f.kid = k
	g.ends(f, at, why)
	for _, leaf := range g.below(k) {
		g.ends(leaf, at, why)
	}
}

// ends does the same for a child whose client may not know yet.
func (g *ledger) ends(f *fact, at mark, why string) {
	f.gone, f.goneAt = true, at
	for _, l := range f.live {
		if l.counts() {
			g.w.fail("I2", "%s %s is running on %s although %s", f.key, l.inc, l.h.name, why)
		}
	}
}

// resetTemplateIDs records that a template supervisor was recreated, so its child IDs are reused (S34).
func (g *ledger) resetTemplateIDs(fam *clientSupervisor, at uint64) {
	for _, f := range g.kin[fam.name] {
		f.gone, f.kid, f.recreatedAt = false, nil, at
	}
	fam.kids = nil
}

// restored discards the acknowledgements made after a backup.
func (g *ledger) restored(b backup) {
	g.ackedIndex = 0
	for _, f := range g.order {
		f.asked = 0 // the cause of its stop may be lost
		for _, l := range f.live {
			l.asked = 0
		}
		if f.gone && f.goneAt.undone(b) {
			f.gone = false
			if f.kid != nil {
				f.kid.belief = unknown
			}
		}
		if f.kid != nil && (f.since == mark{} || f.since.undone(b)) {
			f.kid.belief, f.since = unknown, mark{}
		}
	}
	for _, c := range g.w.people {
		for _, f := range c.sups {
			f.finished = false
			if f.changed > 0 || f.changing { // the restored start order is unknown
				f.changed = math.MaxUint64
				for _, k := range f.kids {
					k.place = place{}
				}
			}
			for _, k := range f.kids {
				if k.handed > 0 || k.hands > 0 { // manual requests may be executed again
					k.handed = math.MaxUint64
				}
				if (mark{k.place.epoch, k.place.index}).undone(b) {
					k.place = place{}
				}
				if k.belief == absent && !g.fact(k.key).gone {
					k.belief = unknown
				}
			}
		}
	}
}
