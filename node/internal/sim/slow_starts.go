package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/agent"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	sitePrefix  = "site"
	versionDeaf = "deaf" // it never listens
	// overdueAfter stands for the two minutes after which such a start is overdue.
	overdueAfter = 500 * millisecond
)

// operateSite deploys a routed child that never listens, first as a start and then as an update. Its node must
// report that, and a correction must replace it once it is overdue, and leave its sibling alone (S55a).
func (w *World) operateSite() {
	name := sup.Name(fmt.Sprint(sitePrefix, w.id()))
	w.correctSite(name, "v1", func() { w.correctSite(name, "v2", func() {}) })
}

func (w *World) correctSite(name sup.Name, version string, then func()) {
	if w.calm {
		return
	}
	db := func() []*life { return w.ledger.fact(sup.Key{Supervisor: name, Child: "db"}).live }
	reported := func() bool {
		info, _ := w.raft.newest().Info(name)
		return len(info.SlowStarts) > 0 && info.Health.Ready > 0
	}
	newRequest(w.people[0], applySite(name, versionDeaf), func(fsm.Result, int64) {}).send()
	w.when(reported, func() {
		before, deaf := slices.Clone(db()), slices.Clone(w.ledger.fact(sup.Key{Supervisor: name, Child: "web"}).live)
		newRequest(w.people[0], applySite(name, version), func(r fsm.Result, _ int64) {
			if r.Problem != nil || !slices.Equal(before, db()) {
				w.fail("S55", "the correction of %s must start web and leave db alone; the answer is %v", name, r.Problem)
			}
			if slices.ContainsFunc(deaf, func(l *life) bool { return w.now < l.startedAt+overdueAfter }) {
				w.fail("S55a", "the correction of %s has interrupted a start that was not overdue", name)
			}
			then()
		}).send()
	})
}

func applySite(name sup.Name, version string) fsm.Command {
	child := func(id sup.ChildID, version string) sup.ChildSpec {
		return sup.ChildSpec{
			ID: id, Behavior: behaviorCommand, Args: sup.Args(sup.ExecArgs{Command: "/serve"}, version),
			ShutdownTimeout: new(sup.Duration(200 * millisecond)),
		}
	}
	web := child("web", version)
	web.Route = &sup.Route{Hosts: []string{string(name) + ".test"}, Port: 80, TLS: sup.TLSOff}
	web.Update = &sup.Update{Monitor: new(sup.Duration(0))}
	spec, err := sup.Spec{Name: name, Intensity: new(sup.DefaultIntensity), Selector: sup.SpreadReplicas, Children: []sup.ChildSpec{child("db", "v1"), web}}.Prepared()
	if err != nil {
		panic(err)
	}
	return fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec}}
}

// initDeaf runs when a process would become ready. It reports whether the process keeps starting instead.
func (r *runner) initDeaf(l *life) bool {
	if !strings.HasPrefix(string(l.key.Supervisor), sitePrefix) || string(l.args[1]) != `"`+versionDeaf+`"` {
		return false
	}
	r.report(0, agent.Rechecked{Key: l.key, Inc: l.inc, Start: &fsm.StartProgress{Port: 80}})
	r.report(overdueAfter, agent.Rechecked{Key: l.key, Inc: l.inc, Start: &fsm.StartProgress{Port: 80, Elapsed: sup.Of(2 * time.Minute)}})
	return true
}
