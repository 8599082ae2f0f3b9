package sim

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// keepPlan adds supervisors with on_disconnect: keep to a history. Unlike the other clients, their
// operators reuse child IDs and switch modes and pins, which is how a second copy could start.
type keepPlan struct {
	Supervisors int
	Static      bool // each supervisor is started once, with one pinned child
	Undisturbed bool // no keep command may ever exit
}

// replaceable is the argument that marks a run whose spec has replace_after.
var replaceable = []json.RawMessage{[]byte(`"replace_after"`)}

func (l *life) allowsDuplicates() bool { return sameArgs(l.args, replaceable) }

// spared reports whether the run survives a fence.
func (l *life) spared() bool { return l.keep || l.w.mutant.is("stop_not_fenced") }

func (w *World) beginKeep() {
	for i := range w.plan.Keep.Supervisors {
		w.after(second, tagClient, func() { w.operateKeep(sup.Name(fmt.Sprint("keep", i))) })
	}
	if w.plan.Keep.Supervisors > 0 {
		w.releaseLostHosts()
	}
}

// operateKeep sends one request after another to a supervisor.
func (w *World) operateKeep(name sup.Name) {
	if w.calm {
		return
	}
	key := sup.Key{Supervisor: name, Child: "a"}
	c := fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: w.keepManifest(name)}}
	switch {
	case w.plan.Keep.Static:
	case w.percent(20):
		c = fsm.Command{TerminateChild: &fsm.TerminateChild{Key: key}}
	case w.percent(15):
		c = fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: name}}
	case w.percent(15):
		c = fsm.Command{RestartChild: &fsm.RestartChild{Key: key}}
	}
	newRequest(w.people[0], c, func(r fsm.Result, _ int64) {
		if r.Problem == nil && (c.TerminateChild != nil || c.StopSupervisor != nil) && w.raft.epoch == 0 {
			for _, l := range w.ledger.fact(key).live {
				if l.counts() && !l.allowsDuplicates() {
					w.fail("I2", "%s %s is running on %s after its stop was acknowledged", key, l.inc, l.h.name)
				}
			}
		}
		if r.Problem != nil || !w.plan.Keep.Static {
			w.after(w.upTo(second), tagClient, func() { w.operateKeep(name) })
		}
	}).send()
}

func (w *World) keepManifest(name sup.Name) sup.Spec {
	spec := sup.Spec{Name: name, Selector: sup.Random, Intensity: &sup.Intensity{MaxRestarts: 1_000_000}}
	static := w.plan.Keep.Static
	for _, id := range []sup.ChildID{"a", "b"} {
		c := sup.ChildSpec{ID: id, Behavior: behaviorCommand, ShutdownTimeout: new(sup.Duration(200 * millisecond))}
		if static || w.percent(80) {
			c.OnDisconnect = sup.DisconnectKeep
			if w.percent(50) {
				c.ReplaceAfter, c.Args = new(sup.Duration(w.between(1, 500)*millisecond)), replaceable
			}
		}
		if static || w.percent(20) {
			c.Selector = sup.OnNode(pick(w, w.hosts).name)
		}
		if spec.Children = append(spec.Children, c); static {
			break // a failed start of a sibling would stop it
		}
	}
	return spec.WithDefaults()
}

// releaseLostHosts is an operator who releases a replaced node once its previous host is dead.
func (w *World) releaseLostHosts() {
	if l := w.raft.leads(); l != nil {
		st := l.p.rep.state
		for n := range st.Nodes() {
			inUse := func(h *host) bool {
				return h.name == n.Name && (len(h.lives) > 0 || !h.gone && h.identity() == n.ID)
			}
			if st.NeedsRelease(n.Name) && !slices.ContainsFunc(w.hosts, inUse) {
				w.stats.Releases++
				w.operate(fsm.Command{ReleaseNode: &fsm.ReleaseNode{Node: n.Name}}, w.releaseLostHosts)
				return
			}
		}
	}
	w.after(200*millisecond, tagClient, w.releaseLostHosts)
}

// forgetKeeps exempts the keep commands that a restored state does not know, a documented limit.
// Commands that start under a lease from before the restore are unknown too.
func (w *World) forgetKeeps(st *fsm.State) {
	w.oldLeasesEnd = w.now + w.plan.longestTTL()
	for _, h := range w.hosts {
		for _, l := range h.lives {
			_, orphan := st.Orphan(l.key, l.inc)
			if c := st.Child(l.key); l.keep && !orphan && (c == nil || c.Inc != l.inc) {
				l.forgotten = true
			}
		}
	}
}

// KeepMutants each remove one rule of on_disconnect: keep from the state machine or the guardian.
var KeepMutants = []string{"lapse_frees_slot", "lost_stopping_has_stopped", "register_frees_slot", "new_process_resumes",
	"replace_without_release", "report_needs_session", "no_orphan_record", "bump_frees_slot", "local_restart", "stop_not_fenced"}

// mutateKeep rewrites an entry so that Apply behaves as if a rule were missing.
func mutateKeep(name string, s *fsm.State, e fsm.Entry) fsm.Entry {
	exited := func(k sup.Key, inc sup.Incarnation) {
		r := &fsm.Report{Key: k, Inc: inc, Kind: fsm.ReportEnded, Reason: sup.ExitNodeDown}
		e.Commands = append(e.Commands, fsm.Command{Report: r})
	}
	release := func(n sup.NodeName) {
		e.Commands = append(e.Commands, fsm.Command{ReleaseNode: &fsm.ReleaseNode{Node: n}})
	}
	for _, c := range e.Commands {
		switch {
		case name == "lapse_frees_slot" && c.NodeDown != nil:
			c.NodeDown.Proven = true
		case name == "lost_stopping_has_stopped" && c.NodeDown != nil:
			for slot := range s.On(c.NodeDown.Node) {
				if slot.Phase == fsm.Stopping {
					exited(slot.Key, slot.Inc)
				}
			}
		case name == "register_frees_slot" && c.Register != nil:
			c.Register.Resumes = false
		case name == "new_process_resumes" && c.Register != nil:
			c.Register.Resumes = c.Register.Resumes || s.NeedsRelease(c.Register.Node)
		case name == "replace_without_release" && c.ForgetNode != nil:
			release(c.ForgetNode.Node)
		case name == "report_needs_session" && c.Report != nil:
			if slot := s.Child(c.Report.Key); slot != nil && (slot.Disconnected() || c.Report.Unleased) {
				c.Report.Inc = sup.Incarnation{}
			}
		}
	}
	for n := range s.Nodes() {
		if name == "bump_frees_slot" && s.Held() {
			release(n.Name)
		}
	}
	if name == "no_orphan_record" {
		for _, o := range s.Orphans("") {
			exited(o.Key, o.Inc)
		}
	}
	return e
}
