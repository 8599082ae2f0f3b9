package sim

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// settle waits for convergence (I4). Within T of the last fault, exactly the desired children run,
// all requests are answered and nothing more starts.
func (w *World) settle() {
	l := w.longest()
	began := w.now
	limit := began + w.convergenceBound(l)
	quiet := int64(0) // when the cluster converged
	var spawns, commits int
	w.every(50*millisecond, tagWatch, func() bool {
		why := w.unsettled()
		switch {
		case why != "":
			if quiet > 0 && w.tracing() {
				w.tracef("not settled any more: %s", why)
			}
			quiet = 0
			if w.now > limit {
				w.fail("I4", "%.1fs after the last fault: %s%s", float64(w.now-began)/1e9, why, w.open())
			}
		case quiet == 0:
			quiet, spawns, commits = w.now, w.stats.Spawns, w.stats.Commits
		case w.stats.Spawns != spawns:
			quiet, spawns = w.now, w.stats.Spawns
			if w.now > limit {
				w.fail("I4", "children are still starting %.1fs after the last fault", float64(w.now-began)/1e9)
			}
		case w.stats.Commits == commits:
			if w.now-quiet > 21*second {
				w.fail("L9", "cluster time has stopped in an idle cluster")
			}
		case w.now-quiet >= l.Wait()+l.TTL && w.now-began >= 2*l.Wait():
			w.done = true
			return false
		}
		return true
	})
}

// longest returns the lease timing for the longest TTL that this history may have used.
func (w *World) longest() fsm.Lease {
	l := w.plan.Settings.Lease()
	if w.plan.Every[faultSetTTL] > 0 || w.plan.Every[faultRestore] > 0 || w.plan.Every[faultRecover] > 0 || w.plan.Every[faultRestart] > 0 {
		l.TTL = w.plan.longestTTL()
	}
	return l
}

// convergenceBound returns T of I4. It covers booting (4 s), an election, a lease expiry, up to two waits
// of W after a restore, and outstanding requests.
func (w *World) convergenceBound(l fsm.Lease) int64 {
	t := 4*second + 2*l.Election() + 3*l.Wait() + 6*second
	if w.plan.Rules != (rules{}) { // children that stop and start one after another
		t += 12 * second
	}
	if w.plan.Clocks != noSchedules { // two more runs of each, then a stop
		t += 10 * second
	}
	if w.plan.Traders { // retries that have backed off, and the backlog behind them
		t += 60 * second
	}
	if w.plan.Rules.Custom > 0 { // a selector that refused is retried after 5 s
		t += 6 * second
	}
	if w.stats.Restores+w.stats.Recoveries > 0 {
		t += 3 * l.Wait()
	}
	return t
}

// unsettled describes what has not converged, or returns "".
func (w *World) unsettled() string {
	if w.schedules.pending != "" {
		return w.schedules.pending
	}
	if why := cmp.Or(w.unsettledMembers(), w.unsettledAlarms(), w.unsettledMessages()); why != "" {
		return why
	}
	for _, c := range w.people {
		if c.open > 0 {
			return fmt.Sprintf("client %d has %d requests open", c.i, c.open)
		}
	}
	lastLeader := w.raft.lastLeader
	if lastLeader == nil || lastLeader.over || lastLeader.shell == nil {
		return "there is no leader"
	}
	for _, h := range w.hosts {
		switch {
		case h.gone:
		case h.proc == nil:
			return fmt.Sprintf("%s is down", h.name)
		case h.waits:
			return fmt.Sprintf("%s is waiting to join", h.name)
		case w.copied(h):
			return fmt.Sprintf("%s runs on two hosts", h.name)
		}
	}
	if w.raft.joining() {
		return fmt.Sprintf("a membership change is in progress: %v", w.raft.conf)
	}
	st := lastLeader.p.rep.state
	var bad []string
	note := func(format string, args ...any) { bad = append(bad, fmt.Sprintf(format, args...)) }
	for n := range st.Nodes() {
		if n.Status != fsm.MemberUp {
			note("member %s is %s", n.Name, n.Status)
		}
		if n.Restarting() {
			note("member %s is restarting", n.Name)
		}
	}
	for _, o := range st.Orphans("") {
		note("orphan %s %s remains on %s", o.Key, o.Inc, o.Node)
	}
	if st.Held() {
		note("the state is held")
	}
	for c := range slots(st) {
		if c.Phase != fsm.Running && !w.lacksCapacity(c) {
			note("%s is %s, wants a node: %v", c.Key, c.Phase, c.Wants)
		}
	}
	for s := range st.Supervisors() {
		switch {
		case s.Op != nil:
			note("supervisor %s is %s with an unfinished operation: %s", s.Name, s.Status, show(s.Op))
		case s.Status == sup.StatusRunning || s.Status == sup.StatusStopped:
		default:
			note("supervisor %s is %s", s.Name, s.Status)
		}
	}
	for _, f := range w.ledger.order {
		c := st.Child(f.key)
		if c == nil {
			if len(f.live) > 0 {
				note("%s %s is running on %s but is not in the state", f.key, f.live[0].inc, f.live[0].h.name)
			}
			w.checkLost(f, st, note)
			continue
		}
		switch {
		case c.IsSupervisor():
		case c.Phase == fsm.Running && (len(f.live) != 1 || f.live[0].inc != c.Inc || f.live[0].h.name != c.Node || !f.live[0].inited):
			note("%s should run as %s on %s, %d lives", f.key, c.Inc, c.Node, len(f.live))
		case c.Phase == fsm.Unplaced && !c.Wants:
			if len(f.live) > 0 {
				note("%s %s runs on %s though it is not wanted", f.key, f.live[0].inc, f.live[0].h.name)
			}
			if s := st.Supervisor(f.key.Supervisor); s.Status == sup.StatusRunning && !(c.OnDemand && c.Halted) && (c.Spec.Restart == sup.Permanent || c.Due || !f.cleanEnd && !c.Spec.IsJob() && w.raft.epoch == 0) {
				note("%s does not run and is not wanted", f.key)
			}
		}
		if k := f.kid; k != nil && w.raft.epoch == 0 && k.belief == present && c.Phase == fsm.Running && len(f.live) == 1 && !c.IsSupervisor() && !sameArgs(f.live[0].args, k.args) {
			note("%s %s runs with args %s, want %s", f.key, c.Inc, f.live[0].args, k.args)
		}
		if f.gone {
			w.fail("I2", "%s is in the state after its termination was acknowledged", f.key)
		}
	}
	for _, b := range w.ledger.branches {
		for _, k := range b.kids {
			if s := st.Supervisor(b.name); s != nil && s.Status == sup.StatusRunning && st.Child(k.key) == nil {
				note("I1: %s is missing from a running supervisor", k.key)
			}
		}
	}
	if len(bad) > 8 {
		bad = append(bad[:8], "…")
	}
	return strings.Join(bad, "; ")
}

// checkLost checks that an acknowledged child is missing only if it was terminated, finished or
// stopped with its supervisor (I1).
func (w *World) checkLost(f *fact, st *fsm.State, note func(string, ...any)) {
	if f.kid == nil || f.kid.belief != present || f.kid.busy || f.kid.ending || f.kid.f.over {
		return
	}
	s := st.Supervisor(f.key.Supervisor)
	switch {
	case s == nil && w.raft.epoch == 0:
		note("I1: supervisor %s is lost", f.key.Supervisor)
	case s == nil:
	case s.Status == sup.StatusStopped || s.Status == sup.StatusStopping:
		if s.Reason == sup.ReasonMaxRestartsExceeded {
			w.ledger.stoppedByItself(f.kid.f, &sup.Problem{Code: sup.CodeMaxRestartsExceeded})
			return
		}
		if f.kid.f.spec.AutoShutdown != sup.NeverShutdown && s.Reason == sup.ReasonShutdown {
			w.ledger.stoppedByItself(f.kid.f, &sup.Problem{Code: sup.CodeSupervisorStopped})
			return
		}
		note("I1: supervisor %s is %s (%s) without a request", s.Name, s.Status, s.Reason)
	case f.kid.spec.Restart == sup.Transient && f.kid.f.simple() && f.clean: // S34
	case f.kid.spec.Restart == sup.Permanent || f.kid.spec.Restart == sup.Transient:
		note("I1: the acknowledged child %s is lost", f.key)
	}
}

// open describes the outstanding requests and the leader's state of their supervisors.
func (w *World) open() (out string) {
	for _, k := range w.asks {
		if !k.done {
			out += "\n" + k.key + " " + show(k.cmd) + w.about(k.cmd)
		}
	}
	return out
}

// slots yields the children that want a node or have one.
func slots(st *fsm.State) iter.Seq[*fsm.Child] {
	return func(yield func(*fsm.Child) bool) {
		for c := range st.Wanting() {
			if !yield(c) {
				return
			}
		}
		for n := range st.Nodes() {
			for c := range st.On(n.Name) {
				if !yield(c) {
					return
				}
			}
		}
	}
}

// about describes the leader's state of a command's supervisor.
func (w *World) about(c fsm.Command) string {
	var name sup.Name
	switch {
	case c.StartSupervisor != nil:
		name = c.StartSupervisor.Spec.Name
	case c.StopSupervisor != nil:
		name = c.StopSupervisor.Name
	case c.StartChild != nil:
		name = c.StartChild.Supervisor
	case c.TerminateChild != nil:
		name = c.TerminateChild.Key.Supervisor
	case c.RestartChild != nil:
		name = c.RestartChild.Key.Supervisor
	case c.ApplyManifest != nil:
		name = c.ApplyManifest.Spec.Name
	}
	lastLeader := w.raft.lastLeader
	if lastLeader == nil || lastLeader.p.dead {
		return ""
	}
	st := lastLeader.p.rep.state
	out := "\n  " + show(st.Supervisor(name))
	for c := range slots(st) {
		if n := len(w.ledger.fact(c.Key).live); c.Key.Supervisor == name && (c.Phase != fsm.Running || n != 1) {
			out += fmt.Sprintf("\n  %d runs of %s", n, show(c))
		}
	}
	return out
}

// sameArgs reports whether two children have equal arguments.
func sameArgs(a, b []json.RawMessage) bool {
	return slices.EqualFunc(a, b, func(x, y json.RawMessage) bool { return bytes.Equal(x, y) })
}
