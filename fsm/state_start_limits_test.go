package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/format/feature"
	sup "github.com/supnode/supnode/supervisor"
)

var _ = addFeature(combinedFeature{invariant: protectedStartsContinue, actions: []action{
	onChild(2, placedChild, func(g *scenario, c *Child) *Command {
		if !g.s.has(feature.PatientStarts) {
			return nil
		}
		return new(slowStartReport(c, g.s.index, []sup.Duration{slowStartInterval, listenClientTimeout}[g.s.index%2]))
	}),
	onChild(4, func(c *Child) bool { return c.Phase == Placed && c.Spec.Route != nil }, correctRoutes),
	{2, (*scenario).applyWhileChildIsAdded},
	{1, func(g *scenario) *Command {
		if g.s.version < 5 {
			return nil
		}
		return g.request(Command{Upgrade: &Upgrade{Version: format.Version, ExpandSecrets: true}})
	}},
}})

// protectedStartsContinue checks that neither a move nor a newer apply stops a protected start that an
// operation of a top-level supervisor or a start_child waits for (S55a).
func protectedStartsContinue(g *scenario, e Entry) func(Applied) {
	if len(e.Commands) != 1 { // Not judged: another command may ask for the stop.
		return nil
	}
	logged := format.For(e.Commands[0], g.s.version).(Command) // without the fields of later versions
	move, apply := logged.Move, logged.ApplyManifest
	protected := g.slots(func(c *Child) bool {
		sv := g.s.supervisors.Get(c.Key.Supervisor)
		switch {
		case !g.s.isProtected(c) || sv.record.Name.Depth() > 1:
			return false
		case move != nil: // a node that shuts down stops its children
			return move.Key == c.Key && !g.s.Node(c.Node).Leaving()
		case apply == nil || apply.Spec.Compose || sv.record.Spec.Compose || g.s.revertsApply(sv, &apply.Spec):
			return false
		}
		isAdded := sv.record.Op == nil && len(c.Waiters) > 0 && apply.Scaled == nil
		return sv.record.starting() || c.Part == PartStarts || isAdded
	})
	return func(Applied) {
		for _, was := range protected {
			rec := g.s.Supervisor(was.Key.Supervisor)
			if c := g.s.Child(was.Key); rec != nil && !rec.stopping() && (c == nil || c.Phase != Placed) { // S12 may undo the start
				g.Fatalf("the protected start of %s was interrupted", was.Key)
			}
		}
	}
}

// correctRoutes applies the manifest in progress with other ports.
func correctRoutes(g *scenario, c *Child) *Command {
	t := g.s.trees.Get(TopLevel(c.Key.Supervisor))
	if t == nil || t.Pending == nil {
		return nil
	}
	next := t.Pending.Clone()
	for _, w := range next.Workers(next.Name, sup.DeclaredWorkers) {
		if w.Route != nil {
			w.Route.Port++
		}
	}
	return g.request(Command{ApplyManifest: &ApplyManifest{Spec: next}})
}

// applyWhileChildIsAdded adds a child with a route, and applies a manifest that omits it.
func (g *scenario) applyWhileChildIsAdded() *Command {
	rec := g.anySupervisor()
	if rec == nil || rec.hasTemplate() {
		return nil
	}
	added := g.worker("added")
	setRoute(g, &added)
	added.Route.Hosts = []string{"added.test"}
	spec, invalid := added.Prepared()
	if invalid != nil {
		return nil
	}
	g.submit(0, g.request(Command{StartChild: &StartChild{Supervisor: rec.Name, Spec: &spec}}))
	return g.applyApp()
}

func slowStartReport(c *Child, seq uint64, elapsed sup.Duration) Command {
	progress := &StartProgress{Elapsed: elapsed, Left: listenTimeout - elapsed, Port: 80, LastProbe: "refused"}
	return Command{Report: &Report{Key: c.Key, Inc: c.Inc, Kind: ReportReadiness, Seq: seq, Start: progress}}
}

const (
	withRoute  = `, "route": {"hosts": ["shop.test"], "port": 80}, "update": {"monitor": "0s"}`
	withVolume = `, "volumes": ["uploads"]`
)

func webManifest(settings string) string {
	return `{"children": [{"id": "web", "command": "/bin/web"` + settings + `}]}`
}

func TestS14bOnlyRestartsWithTheDefaultLimitMayWait(t *testing.T) {
	for name, c := range map[string]struct {
		settings string
		change   func(*Child)
		want     sup.Duration
	}{
		"a restart":                 {want: longestRestart},
		"a restart with a route":    {settings: withRoute, want: longestRestart},
		"a written default":         {settings: withRoute + `, "init_timeout": "30s"`},
		"another init_timeout":      {settings: `, "init_timeout": "10s"`},
		"a child with a volume":     {settings: withVolume},
		"a first start":             {change: func(c *Child) { c.LastNode = "" }},
		"a waived first start":      {change: func(c *Child) { c.LastNode, c.Ran = "", true }},
		"an update":                 {change: func(c *Child) { c.Swap = &Swap{} }},
		"a change while it is down": {change: func(c *Child) { c.LastExit = &Exit{BeforeChange: true} }},
		"an actor":                  {change: func(c *Child) { c.Spec = &sup.ChildSpec{ID: "web", Behavior: "job"} }},
	} {
		w := newWorldOf(t, format.Version)
		w.register("n1")
		applyJSON(w, webManifest(c.settings))
		child := *w.s.Child(key("shop", "web"))
		if c.change != nil {
			c.change(&child)
		}
		if got := w.s.StartLimits(&child).Longest; got != c.want {
			t.Errorf("the longest start of %s is %s, want %s", name, got, c.want)
		}
	}
}

// The children of a supervisor that starts again have new records, which do not show that they have run.
func TestS14bCoversTheRestartOfASupervisor(t *testing.T) {
	w, web := newWorldOf(t, format.Version), key("shop/tier", "web")
	w.register("n1")
	check := func(start string, want sup.Duration) {
		t.Helper()
		for c := w.s.Child(web); c == nil || c.Phase != Placed; c = w.s.Child(web) {
			var step []Command
			if report := w.next(); report != nil {
				step = append(step, Command{Report: report})
			}
			w.apply(step...)
		}
		if got := w.s.StartLimits(w.s.Child(web)).Longest; got != want {
			t.Errorf("the longest start of web in %s is %s, want %s", start, got, want)
		}
		w.settle()
	}
	worker := sup.ChildSpec{ID: "web", Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Command: "/bin/web"})}
	tier := sup.ChildSpec{ID: "tier", Supervisor: &sup.Spec{Children: []sup.ChildSpec{worker}}}
	spec, _ := sup.Spec{Name: "shop", Children: []sup.ChildSpec{tier}}.Prepared()
	w.ask(Command{StartSupervisor: &StartSupervisor{Spec: spec}})
	check("the first start", 0)
	w.ask(Command{RestartChild: &RestartChild{Key: key("shop", "tier")}})
	check("a restart of its supervisor", longestRestart)
	w.ask(Command{StopSupervisor: &StopSupervisor{Name: "shop"}})
	w.settle()
	w.ask(Command{ResumeSupervisor: &ResumeSupervisor{Name: "shop"}})
	check("a resume", longestRestart)
}

func TestStartLimits(t *testing.T) {
	const usual, patient, long = "30s 0s 0s", "30s 1h0m0s 2m0s", "1h0m0s 0s 2m0s" // Ready, Listen and Patience
	for _, c := range []struct {
		created                int // the cluster's version before its upgrade
		settings               string
		first, update, restart string
	}{
		{7, "", usual, usual, usual},
		{7, withRoute, patient, patient, usual},
		{7, withRoute + `, "init_timeout": "30s"`, usual, usual, usual},
		{8, withRoute, patient, patient, usual},
		{8, withRoute + `, "init_timeout": "30s"`, usual, usual, usual},
		{7, withRoute + `, "init_timeout": "9s"`, "9s 0s 0s", "9s 0s 0s", "9s 0s 0s"},
		{7, withRoute + withVolume, long, long, long},
		{7, withRoute + withVolume + `, "init_timeout": "30s"`, usual, usual, usual},
		{6, withRoute + withVolume, long, long, long},
		{5, withRoute, patient, patient, usual},
		{5, withVolume, long, long, long},
		{5, withRoute + withVolume, long, patient, long},
		{5, withRoute + withVolume + `, "init_timeout": "1h"`, "1h0m0s 0s 0s", "1h0m0s 0s 0s", "1h0m0s 0s 0s"},
		{5, withRoute + withVolume + `, "ready": {"after": "40s"}`, long, long, long},
	} {
		w := newWorldOf(t, c.created)
		w.register("n1")
		applyJSON(w, webManifest(c.settings))
		inc := w.s.Child(key("shop", "web")).Inc
		w.ask(Command{Upgrade: &Upgrade{Version: format.Version}})
		applyJSON(w, webManifest(c.settings))
		restart := *w.s.Child(key("shop", "web"))
		if restart.Inc != inc {
			t.Errorf("%s: the upgrade from version %d has restarted the child", c.settings, c.created)
		}
		first, update := restart, restart
		first.LastNode, update.Swap = "", &Swap{}
		var got []string
		for _, child := range []*Child{&first, &update, &restart} {
			l := w.s.StartLimits(child)
			got = append(got, fmt.Sprint(l.Ready.Std(), l.Listen.Std(), l.Patience.Std()))
		}
		if [3]string(got) != [3]string{c.first, c.update, c.restart} {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestLegacyDefaultsLastAsLongAsTheirChild(t *testing.T) {
	w := newWorldOf(t, 5)
	w.register("n1")
	check := func(when string, want bool) {
		t.Helper()
		w.reboot()
		if info, _ := w.s.ChildInfo(key("shop", "web")); info.LegacyDefaults != want || len(w.s.LegacyDefaults()) != countIf(want) {
			t.Errorf("%s, the mark is %t and the list is %v", when, info.LegacyDefaults, w.s.LegacyDefaults())
		}
	}
	applyJSON(w, webManifest(withRoute+withVolume))
	w.ask(Command{StopSupervisor: &StopSupervisor{Name: "shop"}})
	w.settle()
	w.ask(Command{Upgrade: &Upgrade{Version: format.Version}})
	w.ask(Command{ResumeSupervisor: &ResumeSupervisor{Name: "shop"}})
	w.settle()
	check("after a resume", true)
	applyJSON(w, webManifest(withRoute+withVolume+`, "args": ["v2"]`))
	check("after an update", true)
	applyJSON(w, webManifest(withVolume))
	applyJSON(w, webManifest(withRoute+withVolume))
	check("after a time without a route", false)
}

func TestUpgradeRefusesToChangeAStoredEnv(t *testing.T) {
	for _, c := range []struct {
		version           int
		value             string
		accepted, refused bool
	}{
		{5, "db://app:${PW}@db", false, true},
		{5, "$${PW}", false, true},
		{5, "${PW}", true, false},
		{5, "${OTHER} $PW", false, false},
		{6, "${PW}", false, false},
	} {
		w := newWorldOf(t, c.version)
		w.register("n1")
		w.ask(Command{PutSecret: &PutSecret{Name: "db", Value: []byte("p")}})
		applyJSON(w, webManifest(`, "secrets": {"PW": "db"}, "env": {"URL": "`+c.value+`"}`))
		p := w.s.Upgradable(&Upgrade{Version: format.Version, ExpandSecrets: c.accepted})
		switch {
		case (p != nil) != c.refused:
			t.Errorf("Upgradable with %+v = %v, want refused = %t", c, p, c.refused)
		case c.refused && !strings.Contains(p.Detail, "URL of shop/web"):
			t.Errorf(`Upgradable with %+v = %v, want it to name "URL of shop/web"`, c, p)
		}
	}
}

// TestCorrectionsOfRoutedStarts plays scripts like those of TestProjectStarts. Before version 8, no start is protected.
func TestCorrectionsOfRoutedStarts(t *testing.T) {
	const (
		web      = `{"id": "web", "command": "/$V"` + withRoute + `}`
		db       = `{"id": "db", "command": "/v1"},`
		later    = `, {"id": "later", "command": "/v1", "after": ["web"]}`
		stopped  = "ended app/web shutdown | leader | "
		updating = "deploy v1 | finish | deploy v2 | " + stopped
	)
	for name, c := range map[string]struct{ children, script string }{
		"a first start": {db + web + later, "deploy v1 | running app/db | deploy v2 | = v1 v1:stopping v1:starting | " + stopped +
			"running app/web | outcome pending | finish | = v1 v2 v1 | outcome"},
		"a sibling keeps starting": {db + web, "deploy v1 | deploy v2 | = v1:restarting v1:stopping | initfailed app/db refused | finish | = v1 v2"},
		"a start in order": {db + web + `, {"id": "later", "command": "/v1"}`,
			"ordered | deploy v1 | running app/db | leader | deploy v2 | = v1 v1:stopping v1:starting | finish | = v1 v2 v1 | outcome"},
		"a sub-supervisor":        {`{"id": "sub", "supervisor": {"children": [` + web + `]}}`, "deploy v1 | deploy v2 | stopping app/sub | finish | outcome"},
		"an update":               {web, updating + "deploy v3 | = v2:stopping | finish | = v3 | outcome"},
		"an update in order":      {web, "ordered | " + updating + "deploy v3 | = v2:stopping | finish | = v3 | outcome"},
		"the port of a start":     {web, "deploy v1 | port 81 | deploy v1 | = v1:stopping | finish | = v1 | outcome"},
		"the port of an update":   {web, updating + "port 81 | deploy v2 | = v2:stopping | finish | = v2 | outcome"},
		"the same file waits":     {web, updating + "deploy v2 | slow 1 | = v2:restarting | finish | = v2 | outcome"},
		"a repetition is dropped": {web, updating + "deploy v2 | deploy v3 | " + stopped + "= v3:restarting | finish | = v3 | outcome"},
		"an early correction":     {web, "deploy v1 | finish | deploy v2 | deploy v3 | " + stopped + "= v2:restarting | slow 1 | = v2:stopping | finish | = v3"},
		"no route":                {`{"id": "web", "command": "/$V"}`, "deploy v1 | deploy v2 | = v1:starting"},
		"reports": {web, "deploy v1 | overdue [] | slow 3 | overdue [false] | slow 4 | slow 2 | overdue [true] | " +
			"running app/web | slow 5 | overdue [] | = v1"},
	} {
		t.Run(name, func(t *testing.T) {
			p, strategy := newPlayer(t, 7), sup.OneForOne
			p.playDeploys("nodes n1 | "+c.script, map[string]func(string){
				"ordered": func(string) { strategy = sup.RestForOne },
				"port":    func(port string) { c.children = strings.Replace(c.children, "80", port, 1) },
				"deploy": func(version string) {
					spec := deployment(t, c.children, version)
					spec.Strategy = strategy
					p.ask(Command{ApplyManifest: &ApplyManifest{Spec: spec}})
				},
				"slow": func(number string) {
					n := number[0] - '0'
					p.apply(slowStartReport(p.s.Child(key("app", "web")), uint64(n), sup.Duration(n)*slowStartInterval))
				},
				"overdue": func(want string) {
					info, _ := p.s.Info("app")
					var overdue []bool
					for _, start := range info.SlowStarts {
						overdue = append(overdue, start.Overdue)
					}
					p.want("overdue", overdue, want)
				},
				"stopping": func(name string) { p.want("status", p.s.Supervisor(sup.Name(name)).Status, "stopping") },
			})
		})
	}
}

func TestCorrectedStartLeavesNoRevisionAndDeletesNoCheckpoint(t *testing.T) {
	const web, counter = `{"id": "web", "command": "/$V"` + withRoute + `}`, `, {"id": "counter", "command": "/v1"}`
	p, k := newPlayer(t, format.Version), key("app", "counter")
	p.run("nodes n1")
	correct := func(version string, revisions int) {
		p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, web, "bad")}})
		p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, web+counter, version)}})
		p.run("leader")
		p.apply(slowStartReport(p.s.Child(key("app", "web")), 1, listenClientTimeout))
		p.reboot()
		p.run("finish")
		p.wantOutcome("")
		if history, _ := p.s.History("app"); len(history) != revisions {
			t.Errorf("after %s, the history is %+v", version, history)
		}
	}
	correct("v1", 1)
	p.apply(Command{Checkpoint: &Checkpoint{Key: k, Inc: p.s.Child(k).Inc, Seq: 1, State: []byte("7")}})
	p.ask(Command{StopSupervisor: &StopSupervisor{Name: "app"}})
	p.run("finish")
	correct("v2", 2)
	if p.s.Child(k).Kept == nil {
		t.Error("the manifest that failed has deleted a checkpoint")
	}
}
