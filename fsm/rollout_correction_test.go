package fsm

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// TestProtectedStarts plays scripts like those of TestProjectStarts. "overdue ID" reports that a child has not
// listened for two minutes, "add SUPERVISOR" adds web to it, and "earlier CODE" checks the outcome of the request before the last.
func TestProtectedStarts(t *testing.T) {
	const (
		web      = `{"id": "web", "command": "/$V"` + withRoute + `}`
		limited  = `{"id": "web", "command": "/$V", "init_timeout": "5m"` + withRoute + `}`
		stateful = `{"id": "web", "command": "/$V"` + withRoute + withVolume + `}`
		database = `{"id": "web", "command": "/$V"` + withVolume + `}`
		api      = `, {"id": "api", "command": "/$V", "route": {"hosts": ["api.test"], "port": 81}, "init_timeout": "5m", "update": {"monitor": "0s"}}`
		worker   = `, {"id": "worker", "command": "/v1"}`
		nested   = `{"id": "sub", "supervisor": {"children": [` + web + `]}}`
		updating = "deploy v1 | finish | deploy v2 | ended app/web shutdown | leader | "
		idle     = `{"id": "idle", "command": "/$V"}`
		group    = `{"id": "sub", "supervisor": {"children": [` + idle + `]}}`
		added    = "deploy v1 | finish | add app | leader | "
		crashes  = "ended app/worker error | leader | ended app/worker error | "
	)
	for name, c := range map[string]struct{ children, script string }{
		"an apply waits for a first start": {web, "deploy v1 | deploy v2 | = v1:starting | running app/web | = v1:stopping | finish | = v2 | outcome"},
		"an apply waits for an update":     {web, updating + "deploy v3 | = v2:restarting | running app/web | earlier | finish | = v3 | outcome"},
		"an apply waits in order":          {web, "ordered | " + updating + "deploy v3 | = v2:restarting | finish | = v3 | outcome"},
		"an apply waits for a subtree":     {nested, "deploy v1 | leader | deploy v2 | = v1:starting | overdue sub/web | = v1:stopping | finish | = v2"},
		"an overdue start is replaced":     {web, "deploy v1 | deploy v2 | overdue web | = v1:stopping | earlier rollout_cancelled | finish | = v2 | outcome"},
		"an overdue update is replaced":    {web, updating + "overdue web | deploy v3 | = v2:stopping | finish | = v3 | outcome"},
		"init_timeout is never overdue":    {limited, updating + "deploy v3 | overdue web | = v2:restarting"},
		"a volume is overdue too":          {stateful, updating + "deploy v3 | = v2:restarting | overdue web | = v2:stopping | finish | = v3"},
		"but not in its first start":       {stateful, "deploy v1 | overdue web | deploy v2 | = v1:starting | finish | = v2 | outcome"},
		"a database finishes its import":   {database, "deploy v1 | deploy v2 | overdue web | = v1:starting | finish | = v2 | outcome"},
		"and its migration":                {database, updating + "overdue web | deploy v3 | = v2:restarting | finish | = v3 | outcome"},
		"another start is still protected": {web + api, "deploy v1 | deploy v2 | overdue web | = v1:starting v1:starting | " +
			"running app/api | overdue web | finish | = v2 v2 | outcome"},
		"the last revision cancels":     {limited, updating + "deploy v1 | = v2:stopping | finish | = v1 | outcome"},
		"a project is corrected":        {limited, "project | " + updating + "deploy v3 | = v2:stopping | finish | = v3 | outcome"},
		"a lost node protects nothing":  {stateful, updating + "down n1 | nodes n2 | deploy v3 | advance 1s | earlier rollout_cancelled"},
		"a cancel lets the next one in": {limited, updating + "deploy v3 | cancel | finish | = v3 | earlier"},
		"a cancel drops a retry":        {limited, updating + "deploy v2 | cancel | earlier rollout_cancelled | finish | = v1"},

		"an apply waits for an added child":  {idle, added + "deploy v2 | = v1 v1:starting | running app/web | earlier | finish | = v2 | outcome"},
		"so does the last revision":          {idle, added + "deploy v1 | = v1 v1:starting | initfailed app/web no | = v1 | outcome"},
		"it waits for an added subtree":      {idle, "deploy v1 | finish | add-subtree | leader | deploy v2 | = v1 v1:starting | running app/sub/web | finish | = v2"},
		"it waits for one in a subtree":      {group, "ordered | deploy v1 | finish | add app/sub | leader | deploy v2 | advance 1s | = v1 v1:starting | overdue sub/web | finish | = v2"},
		"it waits after a rolling restart":   {idle, "deploy v1 | finish | roll | add app | leader | deploy v2 | ended app/idle shutdown | leader | running app/idle | advance 1m | = v1 v1:starting"},
		"an overdue added child is removed":  {idle, added + "deploy v1 | overdue web | = v1 v1:stopping | finish | = v1 | outcome"},
		"a stop of the added child frees it": {idle, added + "deploy v2 | halt app/web | finish | = v2 | earlier"},
		"so does the loss of its node":       {idle, added + "deploy v2 | down n1 | nodes n2 | finish | = v2"},
		"a project does not wait for one":    {idle, "project | " + added + "deploy v1 | = v1 v1:stopping"},
		"a restart is no first start":        {nested, "deploy v1 | finish | restart app/sub | ended app/sub/web shutdown | leader | deploy v2 | queued 0"},

		"a drain waits":                {web, updating + "nodes n2 | drain n1 | move app/web | = v2:restarting | staying [] | running app/web | move app/web | = v2:stopping"},
		"a drain moves an overdue one": {web, updating + "nodes n2 | drain n1 | overdue web | move app/web | = v2:stopping"},
		"a shutdown does not wait":     {web, updating + "nodes n2 | leave n1 paced=y | move app/web | = v2:stopping"},

		"a crashing sibling waits":    {web + worker, "waits | deploy v1 | " + crashes + "= v1:starting v1:backoff | running app/web | outcome"},
		"it also waits in a resume":   {web + worker, "waits | deploy v1 | finish | stop app | finish | resume | leader | " + crashes + "= v1:starting v1:backoff"},
		"unless the manifest says so": {web + worker, "deploy v1 | " + crashes + "finish | outcome max_restarts_exceeded"},
		"a failed start still undoes": {web + worker, "waits | deploy v1 | initfailed app/worker no | finish | outcome init_failed"},
	} {
		t.Run(name, func(t *testing.T) {
			p, edit := newPlayer(t, format.Version), func(*sup.Spec) {}
			add := func(parent, child string) {
				p.ask(Command{StartChild: &StartChild{Supervisor: sup.Name(parent), Spec: &deployment(t, child, "v1").Children[0]}})
			}
			p.playDeploys("nodes n1 | "+c.script, map[string]func(string){
				"ordered": func(string) { edit = func(m *sup.Spec) { m.Strategy = sup.RestForOne } },
				"project": func(string) { edit = func(m *sup.Spec) { m.Compose = true } },
				"waits":   func(string) { edit = func(m *sup.Spec) { m.Intensity.Exceeded = sup.ExceededWait } },
				"deploy": func(version string) {
					spec := deployment(t, c.children, version)
					edit(&spec)
					p.ask(Command{ApplyManifest: &ApplyManifest{Spec: spec}})
				},
				"overdue": func(path string) {
					k, _ := sup.Name("app/" + path).Parent()
					p.apply(slowStartReport(p.s.Child(k), p.s.index, listenClientTimeout))
				},
				"earlier": func(code string) {
					p.keys--
					p.wantOutcome(sup.Code(code))
					p.keys++
				},
				"add":         func(parent string) { add(parent, web) },
				"add-subtree": func(string) { add("app", nested) },
				"roll":        func(string) { p.ask(Command{RollingRestart: &RollingRestart{Supervisor: "app"}}) },
				"queued":      func(want string) { p.want("queue", len(p.s.Supervisor("app").Queue), want) },
				"cancel":      func(string) { p.ask(Command{CancelRollout: &CancelRollout{Supervisor: "app"}}) },
				"resume":      func(string) { p.run("resume app") },
				"staying":     func(want string) { p.want("staying", p.s.Staying("n1", 10), want) },
			})
		})
	}
}

func TestWrittenInitTimeoutIsLearnedWithoutRestart(t *testing.T) {
	const web = `{"id": "web", "command": "/bin/web", "init_timeout": "30s", "route": {"hosts": ["shop.test"], "port": 80}}`
	for manifest, learned := range map[string]bool{
		`{"children": [` + web + `]}`:                            true,
		`{"strategy": "one_for_all", "children": [` + web + `]}`: true,
		// The child learns it with the next change of the sub-supervisor, and it matters no sooner.
		`{"strategy": "one_for_all", "children": [{"id": "sub", "supervisor": {"children": [` + web + `]}}]}`: false,
	} {
		w := newWorldOf(t, 7)
		w.register("n1")
		applyJSON(w, manifest)
		before := w.s.member("n1").slots.first()
		check := func(when string, inChild, inExport bool) {
			t.Helper()
			stored, _ := w.s.Export("shop", 0)
			export, _ := json.Marshal(stored.WithoutVolumeDefaults().Resolved())
			c := w.s.Child(before.Key)
			switch {
			case c.Inc != before.Inc:
				t.Errorf("%s: %s has the incarnation %v, want %v as before", manifest, when, c.Inc, before.Inc)
			case c.Spec.HasInitTimeout() != inChild:
				t.Errorf("%s: %s has HasInitTimeout() = %t, want %t", manifest, when, c.Spec.HasInitTimeout(), inChild)
			case strings.Contains(string(export), "init_timeout") != inExport:
				t.Errorf("%s: %s is exported as %s, want init_timeout present = %t", manifest, when, export, inExport)
			}
			if o := applyJSON(w, string(export)); len(o.Changes) > 0 {
				t.Errorf("%s: %s its export changes %+v", manifest, when, o.Changes)
			}
		}
		w.ask(Command{Upgrade: &Upgrade{Version: format.Version}})
		check("after the upgrade it", false, false)
		applyJSON(w, manifest)
		check("after an apply it", learned, true)
	}
}

func TestExitRecordsTheLongestRunOfItsSpec(t *testing.T) {
	p := newPlayer(t, format.Version)
	for _, step := range [][2]string{
		{"nodes n1 | start app a#1 | finish | advance 3s | ended app/a error", "3s"},
		{"finish | advance 1s | ended app/a error", "3s"},
		{"finish | advance 1m | apply app a#2 | finish | advance 2s | ended app/a error", "2s"},
		{"finish | apply app a#3 | finish | ended app/a error", "1ms"},
	} {
		p.run(step[0] + " | reboot")
		info, _ := p.s.ChildInfo(key("app", "a"))
		p.want(step[0], info.LastExit.LongestRun, step[1])
	}
}

func TestInfoNamesWhatRequestsWaitFor(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app a sub{;b} c | leader | running app/a | running app/c | terminate app/c | restart app/a")
	info, _ := p.s.Info("app")
	p.want("progress", fmt.Sprint(info.Starting, info.Stopping, info.Queued), "[app/sub/b] [app/c] 1")
}
