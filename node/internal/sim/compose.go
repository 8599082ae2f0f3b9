package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

const projectPrefix = "project"

// operateProject starts one Compose project after another (S12a). The migration of each fails or hangs, and
// its cache crashes for good. A corrected apply must then start web, which depends on both.
func (w *World) operateProject() {
	if w.calm {
		return
	}
	name, migration := sup.Name(fmt.Sprint(projectPrefix, w.id())), pick(w, []string{"fails", "hangs"})
	live := func(id sup.ChildID) []*life { return w.ledger.fact(sup.Key{Supervisor: name, Child: id}).live }
	runs := func(id sup.ChildID) bool {
		c := w.raft.newest().Child(sup.Key{Supervisor: name, Child: id})
		return c != nil && c.Phase == fsm.Running
	}
	answered := false
	newRequest(w.people[0], applyProject(name, migration), func(r fsm.Result, _ int64) {
		answered = true
		if migration == "fails" && (r.Problem == nil || !runs("db") || len(live("web")) > 0) {
			w.fail("S12a", "after the failed migration of %s, db must run and web must wait; the answer is %v", name, r.Problem)
		}
	}).send()
	stuck := func() bool { return (answered || migration == "hangs" && len(live("migrate")) > 0) && runs("cache") }
	w.when(stuck, func() {
		db := slices.Clone(live("db"))
		live("cache")[0].end(sup.ExitError)
		correction := newRequest(w.people[0], applyProject(name, "succeeds"), func(r fsm.Result, _ int64) {
			if r.Problem != nil || !runs("web") || !slices.Equal(db, live("db")) {
				w.fail("S12a", "the correction of %s must start web and leave db alone; the answer is %v", name, r.Problem)
			}
			w.stats.Rollouts++
			stop := fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: name}}
			newRequest(w.people[0], stop, func(fsm.Result, int64) { w.operateProject() }).send()
		})
		w.when(func() bool { return !runs("cache") }, correction.send)
	})
}

// when calls do as soon as a condition holds.
func (w *World) when(holds func() bool, do func()) {
	if holds() {
		do()
		return
	}
	w.after(20*millisecond, tagClient, func() { w.when(holds, do) })
}

func applyProject(name sup.Name, migration string) fsm.Command {
	const never = sup.Duration(3600 * second)
	child := func(id sup.ChildID, after ...sup.ChildID) sup.ChildSpec {
		return sup.ChildSpec{
			ID: id, After: after, Behavior: behaviorCommand, Args: sup.Args(sup.ExecArgs{Command: "/serve"}),
			InitTimeout: new(never), ShutdownTimeout: new(sup.Duration(200 * millisecond)), Backoff: &sup.Backoff{Initial: never, Max: never},
		}
	}
	job := child("migrate", "db")
	job.Args = sup.Args(sup.ExecArgs{Command: "/migrate", Ready: &sup.Ready{Exit: true}}, migration)
	job.Restart, job.MaxRetries = sup.Transient, new(0)
	spec, err := sup.Spec{
		Name: name, Compose: true, Selector: sup.SpreadReplicas, Intensity: &sup.Intensity{MaxRestarts: 10_000},
		Children: []sup.ChildSpec{child("db"), child("cache"), job, child("web", "cache", "migrate")},
	}.Prepared()
	if err != nil {
		panic(err)
	}
	return fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec}}
}

// initMigration runs when a process would become ready. It reports whether the process fails or hangs instead.
func (w *World) initMigration(l *life) bool {
	if l.key.Child != "migrate" || !strings.HasPrefix(string(l.key.Supervisor), projectPrefix) {
		return false
	}
	switch string(l.args[1]) {
	case `"succeeds"`:
		l.kill(millisecond, sup.ExitNormal)
		return false
	case `"fails"`:
		l.end(sup.ExitError)
	}
	return true
}
