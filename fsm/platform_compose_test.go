package fsm

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

func (p *player) applyProject(t *testing.T, children, version string) {
	spec := deployment(t, children, version)
	spec.Compose, spec.Intensity.Exceeded = true, sup.ExceededWait
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: spec}})
}

// playDeploys is like run, but restores the state from a snapshot after each order. It adds the given verbs,
// "outcome CODE" and "= VERSIONS".
func (p *player) playDeploys(script string, verbs map[string]func(rest string)) {
	for order := range strings.SplitSeq(script, " | ") {
		switch verb, rest, _ := strings.Cut(order, " "); {
		case verbs[verb] != nil:
			verbs[verb](rest)
		case verb == "outcome":
			p.wantOutcome(sup.Code(rest))
		case verb == "=":
			p.want("children", strings.Join(p.versions("app"), " "), rest)
		default:
			p.do(order)
		}
		p.reboot()
	}
}

// TestProjectStarts applies v1 and plays a script, as TestRolloutRules does.
func TestProjectStarts(t *testing.T) {
	const (
		once      = `"restart": "transient", "backoff": {}, "max_retries": 0`
		db        = `{"id": "db", "command": "/$V", "backoff": {}},`
		web       = `{"id": "web", "command": "/v1", "after": ["db"]}`
		job       = `{"id": "job", "command": "/v1", "after": ["db"], "ready": {"exit": true}, ` + once + `},`
		migrated  = db + job + `{"id": "web", "command": "/v1", "after": ["job"]}`
		failedJob = "running app/db | leader | initfailed app/job no table | outcome init_failed | advance 1h | = v1 v1:exited v1:starting"
		failedDB  = "initfailed app/db refused | advance 1m | leader | "
	)
	for name, c := range map[string]struct{ children, script string }{
		"a crashing dependency only orders": {db + `{"id": "slow", "command": "/v1"}, {"id": "web", "command": "/v1", "after": ["db", "slow"]}`,
			"running app/db | ended app/db error | running app/slow | finish | = v1:backoff v1 v1 | outcome"},
		"a service is retried until its database is up": {db + web, failedDB + failedDB + "outcome pending | finish | = v1 v1 | outcome"},
		"a lasting failure is reported and retried":     {db + web, strings.Repeat(failedDB, startRetries+1) + "outcome init_failed | finish | = v1 v1"},
		"a correction elsewhere reruns a failed job": {migrated, failedJob +
			" | deploy v2 | ended app/db shutdown | leader | running app/db | leader | outcome pending | ended app/job normal | finish | = v2 v1:exited v1 | outcome"},
		"a repeated failure is reported":               {migrated, failedJob + " | deploy v1 | leader | initfailed app/job no table | outcome init_failed | = v1 v1:exited v1:starting"},
		"a restart of the job releases its dependents": {migrated, failedJob + " | restart app/job | leader | ended app/job normal | finish | = v1 v1:exited v1"},
		"a request does not wait behind a failed job": {migrated + `, {"id": "proxy", "command": "/v1", "after": ["web"]}`, failedJob +
			" v1:starting | restart app/proxy | outcome init_failed | deploy v1 | leader | ended app/job normal | finish | = v1 v1:exited v1 v1"},
		"a correction supersedes a start":      {db + web, "deploy v2 | = v1:stopping v1:starting | finish | = v2 v1 | outcome"},
		"a correction supersedes a job":        {`{"id": "job", "command": "/$V", "ready": {"exit": true}, ` + once + `}`, "deploy v2 | = v1:stopping"},
		"the same project waits for the start": {db + web, "deploy v1 | outcome pending | finish | = v1 v1 | outcome"},
		"a correction supersedes a rollout":    {db + web, "finish | deploy v2 | ended app/db shutdown | leader | deploy v3 | = v2:stopping v1 | finish | = v3 v1 | outcome"},
		"a service waits for a node":           {db + `{"id": "web", "command": "/v1", "selector": {"node": "n9"}}`, "finish | outcome no_available_node | = v1 v1:pending | nodes n9 | finish | = v1 v1"},
		"no retry":                             {`{"id": "web", "command": "/v1", ` + once + `}`, "finish | down n1 | finish | = v1 | ended app/web error | advance 1h | = v1:exited"},
		"one retry": {`{"id": "web", "command": "/v1", ` + strings.Replace(once, "0", "1", 1) + `}`,
			"finish | ended app/web error | advance 1s | finish | = v1 | ended app/web error | = v1:exited"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlayer(t, format.Version)
			p.playDeploys("nodes n1 n2 | deploy v1 | "+c.script, map[string]func(string){
				"deploy": func(version string) { p.applyProject(t, c.children, version) },
			})
		})
	}
}

func TestProjectAddsServiceBeforeItsUserIsReplaced(t *testing.T) {
	const web = `{"id": "web", "command": "/$V"}`
	p := newPlayer(t, format.Version)
	p.run("nodes n1")
	p.applyProject(t, web, "v1")
	p.run("finish")
	p.applyProject(t, `{"id": "cache", "command": "/$V"},`+web, "v2")
	p.want("children", p.versions("app"), "[v1:stopping v2:starting]")
	p.run("finish")
	p.wantOutcome("")
}

func TestProjectKeepsNewVolumesTogether(t *testing.T) {
	for name, c := range map[string]struct{ last, bound, script, want string }{
		"new":           {want: "n1 n1 n1"},
		"pinned":        {last: `, "selector": {"node": "n3"}`, want: "n3 n3 n3"},
		"own selector":  {last: `, "selector": "least_loaded"`, want: "n1 n1 n3"},
		"imported":      {bound: "c=n2", want: "n2 n2 n2"},
		"already apart": {bound: "b=n2 c=n3", want: "n2 n2 n3"},
		"home is down":  {bound: "c=n3", script: " | down n3", want: "n1 n1 "},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlayer(t, format.Version)
			p.run("nodes n1 n2 n3" + c.script)
			for binding := range strings.FieldsSeq(c.bound) {
				id, node, _ := strings.Cut(binding, "=")
				p.ask(Command{BindVolume: &BindVolume{Volume: Volume{Key: VolumeKey("app", sup.ChildID(id)), Node: sup.NodeName(node), Copy: id}}})
			}
			p.applyProject(t, `{"id": "a", "command": "/a", "volumes": ["a"]}, {"id": "b", "command": "/b", "volumes": ["b"]},
				{"id": "c", "command": "/c", "volumes": ["c"]`+c.last+`}`, "")
			p.run("leader | leader | leader")
			var nodes []string
			for c := range p.s.supervisors.Get("app").children.All() {
				nodes = append(nodes, string(c.Node))
			}
			p.want("nodes", strings.Join(nodes, " "), c.want)
		})
	}
}

func TestUndoneStartListsItsCommandsUntilItIsPurged(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, `{"id": "db", "command": "/db"}, {"id": "web", "command": "/web"}`, "")}})
	p.run("initfailed app/web no table | finish")
	p.reboot()
	p.want("supervisor", p.s.Supervisor("app"), "<nil>")
	p.want("ended", len(p.s.Ended("app")), "2")
	p.run("purge app")
	p.wantOutcome("")
	p.want("ended", len(p.s.Ended("app")), "0")
}

func TestFailedProjectStartDeletesNoCheckpoint(t *testing.T) {
	const web = `{"id": "web", "command": "/$V"}`
	p := newPlayer(t, format.Version)
	p.run("nodes n1")
	p.applyProject(t, web+`, {"id": "counter", "command": "/v1"}`, "v1")
	p.run("finish | keep app/counter 7 | stop app | finish")
	p.applyProject(t, web, "v2")
	p.run("initfailed app/web no | finish | reboot")
	p.wantOutcome(sup.CodeInitFailed)
	p.wantCheckpoints("app/counter=7")
	p.applyProject(t, web, "v3")
	p.run("finish")
	p.wantUnclaimed("app/counter")
}
