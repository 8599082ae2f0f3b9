package promises

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	_ "github.com/supnode/supnode/node" // it sets backend.AdmitOffline
	sup "github.com/supnode/supnode/supervisor"
)

// A request is a command of the user, with what they can know about it.
type request struct {
	verb, key  string
	file       *file // what a deploy or a scale asks for
	disturbed  bool  // another command overlapped it, or a host was lost
	wasHealthy bool  // the app matched a working manifest when it began
	hadWeb     bool  // a working release of web ran when it began
}

func (r *request) isDeploy() bool { return r.verb == "apply" || r.verb == "rollback" }

// user plays a story, and remembers only their own commands and the results.
type user struct {
	*cluster
	file      file            // in their editor
	live      file            // the last that succeeded, with the counts of later scales
	tried     []file          // those that were requested since
	revisions map[uint64]file // by number
	lastGood  uint64          // the revision of the last deploy that succeeded
	pending   []*request
	failed    bool // the last deploy that began has failed
	cancelled bool // it was cancelled, which keeps what it has replaced
	drained   sup.NodeName
	stopped   map[sup.Key]bool // the children that they have stopped
	harm      *harm
	log       func(format string, args ...any)
}

// repairTime is how long a user waits for a command before they bring back a lost host.
const repairTime = 10 * time.Minute

// maxOverdueStarts is more than the children of four applies.
const maxOverdueStarts = 72

// play returns the first harm in a story, or nil.
func play(s story, log func(string, ...any)) (h *harm, entries uint64) {
	u := &user{cluster: newCluster(), revisions: map[uint64]file{}, stopped: map[sup.Key]bool{}, log: log}
	u.file = s.firstFile()
	u.live, u.observe = u.file, u.judgeEntry
	if !u.apply(u.file) {
		return nil, 0
	}
	u.awaitRest()
	for i, st := range s.steps {
		if st.delay == 0 {
			u.awaitRest()
		} else {
			u.run(u.now+st.delay, u.isHarmed)
		}
		u.do(st, i+2)
	}
	u.awaitRest()
	u.restoreAll()
	u.apply(u.file.repaired(99))
	for _, r := range u.pending {
		r.wasHealthy = true // one good apply repairs anything
	}
	u.awaitRest()
	if err := u.s.Check(); err != nil {
		u.report("the state is valid", err.Error())
	}
	return u.harm, u.index
}

func (u *user) isHarmed() bool { return u.harm != nil }

// awaitRest waits for all results, and then until late crashes have shown.
func (u *user) awaitRest() {
	isDone := func() bool { return u.isHarmed() || len(u.pending) == 0 }
	if u.run(u.now+repairTime, isDone); !isDone() && u.lost != "" {
		u.repair()
	}
	u.run(u.now+6*time.Hour, isDone)
	// A group gives each of its children an hour in turn. That is slow, but the user is told, and it ends.
	for i := 0; i < maxOverdueStarts && !isDone(); i++ {
		if u.run(u.now+3*time.Minute, u.isToldOfDelay); u.isToldOfDelay() {
			u.run(u.now+time.Hour, isDone)
		}
	}
	if len(u.pending) > 0 {
		u.report(resultIsTrue, u.pending[0].verb+" never ends")
	}
	u.run(u.now+25*time.Second, u.isHarmed)
	u.run(u.now+5*time.Minute, func() bool {
		return u.isHarmed() || !slices.ContainsFunc(u.processes, func(p *process) bool { return !p.ready && p.quality.works() })
	})
	u.judgeRest()
}

// restoreAll brings back the lost host and starts the stopped children, which no apply can do.
func (u *user) restoreAll() {
	if u.lost == "" && len(u.stopped) == 0 {
		return
	}
	if u.lost != "" {
		u.repair()
	}
	for _, child := range u.children() {
		if child.Status == sup.StatusStopped {
			k := sup.Key{Supervisor: child.Supervisor, Child: child.ID}
			u.submit(&request{verb: "start"}, fsm.Command{RestartChild: &fsm.RestartChild{Key: k}})
		}
	}
	u.awaitRest()
	clear(u.stopped)
}

// children returns the children as ps lists them.
func (u *user) children() []sup.ChildInfo {
	top, _ := u.s.Children(app, "", 100, nil)
	nested, _ := u.s.Children(app.Sub("group"), "", 100, nil)
	return append(top, nested...)
}

func (u *user) do(st step, release int) {
	if u.isHarmed() {
		return
	}
	switch st.verb {
	case "apply":
		if next := u.file.with(st.edits, release); u.apply(next) {
			u.file = next
		}
	case "rollback":
		u.rollBack()
	case "scale":
		u.scale(st.n)
	case "cancel":
		u.submit(&request{verb: st.verb}, fsm.Command{CancelRollout: &fsm.CancelRollout{Supervisor: app}})
	case "restart":
		u.submit(&request{verb: st.verb}, fsm.Command{RollingRestart: &fsm.RollingRestart{Supervisor: app}})
	case "stop":
		u.stop(st.n)
	case "drain":
		if u.drained == "" {
			u.drained = nodes[st.n-1]
			u.submit(&request{verb: st.verb}, fsm.Command{Drain: &fsm.Drain{Node: u.drained}})
		}
	case "lose":
		if u.lost == "" {
			u.log("%v: lose %s", u.now-time.Hour, nodes[st.n-1])
			u.disturbPending()
			u.lose(nodes[st.n-1])
		}
	}
}

// stop stops the nth of the running workers.
func (u *user) stop(n int) {
	running := slices.DeleteFunc(u.children(), func(c sup.ChildInfo) bool {
		return c.Status != sup.StatusRunning || c.Type == sup.TypeSupervisor
	})
	if len(running) > 0 {
		c := running[(n-1)%len(running)]
		k := sup.Key{Supervisor: c.Supervisor, Child: c.ID}
		u.stopped[k] = true
		u.submit(&request{verb: "stop"}, fsm.Command{StopChild: &fsm.StopChild{Key: k}})
	}
}

// apply applies a file, and reports whether the cluster has accepted it.
func (u *user) apply(f file) bool {
	spec, wrong := f.written().Prepared()
	if wrong != nil || u.isHarmed() {
		return false
	}
	apply := &fsm.ApplyManifest{Spec: spec, Home: "n1", Listening: u.listening()}
	return u.submit(&request{verb: "apply", file: &f}, fsm.Command{ApplyManifest: apply})
}

// listening returns the published ports to which the leader could connect.
func (u *user) listening() []int {
	if slices.ContainsFunc(u.processes, func(p *process) bool { return p.ready && len(p.child.Spec.Publish) > 0 }) {
		return []int{publishedPort}
	}
	return nil
}

// rollBack applies the revision that the cluster names.
func (u *user) rollBack() {
	info, _ := u.s.Info(app)
	if u.failed && info.RollbackRevision != u.lastGood {
		u.report(resultIsTrue, "a rollback skips the last release that worked")
	}
	if f, exists := u.revisions[info.RollbackRevision]; exists {
		rollback := &fsm.Rollback{Name: app, Revision: info.RollbackRevision, Listening: u.listening()}
		u.submit(&request{verb: "rollback", file: &f}, fsm.Command{Rollback: rollback})
	}
}

func (u *user) scale(count int) {
	scale := &fsm.Scale{Set: u.live.key("web"), Count: count}
	apply, p := u.s.ScaleBase(scale)
	if p == nil {
		apply.Spec, p = scale.Resize(apply.Spec, u.s.LastRevision(app))
	}
	if p == nil {
		f, web := u.live, u.live.parts["web"]
		f.parts, web.count = maps.Clone(f.parts), count
		f.parts["web"] = web
		u.submit(&request{verb: "scale", file: &f}, fsm.Command{ApplyManifest: apply})
	}
}

// submit sends a request, and reports whether it has passed the admission.
func (u *user) submit(r *request, command fsm.Command) bool {
	r.key = fmt.Sprint("request", u.index)
	command.Request = &fsm.Request{Key: r.key, Hash: []byte("h")}
	command, refusal := backend.AdmitOffline(u.s, command)
	if refusal != nil {
		u.log("%v: %s is refused: %v", u.now-time.Hour, r.verb, refusal)
		return false
	}
	r.disturbed = len(u.pending) > 0 || u.lost != ""
	r.wasHealthy = len(u.tried) == 0 && u.live.works() && len(u.stopped) == 0
	r.hadWeb = u.copies("web", func(p *process) bool { return p.quality.works() }) > 0
	u.disturbPending()
	if r.file != nil {
		u.tried = append(u.tried, *r.file)
	}
	u.log("%v: %s", u.now-time.Hour, r.verb)
	u.pending = append(u.pending, r)
	if result := u.commit(command); result.Status != fsm.Pending && slices.Contains(u.pending, r) {
		u.takeResult(r, result.Problem)
	}
	return true
}

func (u *user) disturbPending() {
	for _, r := range u.pending {
		r.disturbed = true
	}
}

func (u *user) takeResult(r *request, p *sup.Problem) {
	u.log("%v: result of %s: %v", u.now-time.Hour, r.verb, p)
	u.pending = slices.DeleteFunc(u.pending, func(other *request) bool { return other == r })
	u.judgeResult(r, p)
	switch {
	case p == nil && r.isDeploy():
		history, _ := u.s.History(app)
		u.lastGood = history[len(history)-1].Revision
		u.revisions[u.lastGood] = *r.file
		u.live, u.failed, u.cancelled, u.tried = *r.file, false, false, nil
		for _, other := range u.pending {
			if other.file != nil {
				u.tried = append(u.tried, *other.file)
			}
		}
	case p == nil && r.verb == "scale":
		u.live = *r.file
	case r.isDeploy():
		u.failed = len(u.pending) == 0 && (p.Code == sup.CodeInitFailed || p.Code == sup.CodeRolloutCancelled)
		// A failure cannot bring back what an earlier cancellation has left replaced.
		u.cancelled = p.Code == sup.CodeRolloutCancelled || u.cancelled && !r.hadWeb
	}
}
