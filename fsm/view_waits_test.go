package fsm

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

var advisedCommand = regexp.MustCompile("`supnode (?:sup |children |nodes |schedules )?([^`]*)`")

// followRemedy does what the CLI would do for each command in a remedy.
func (p *player) followRemedy(remedy string) {
	for _, match := range advisedCommand.FindAllStringSubmatch(remedy, -1) {
		words := strings.Fields(match[1])
		path, now := sup.Name(words[1]), slices.Contains(words, "--now")
		k, isChild := path.Parent()
		switch verb := words[0]; {
		case verb == "cancel":
			p.ask(Command{CancelRollout: &CancelRollout{Supervisor: path, StopJobs: slices.Contains(words, "--stop-jobs")}})
		case verb == "stop" && isChild:
			p.ask(Command{StopChild: &StopChild{Key: k, Now: now}})
		case verb == "stop":
			p.ask(Command{StopSupervisor: &StopSupervisor{Name: path, Now: now}})
		case verb == "terminate":
			p.ask(Command{TerminateChild: &TerminateChild{Key: k, Now: now}})
		case verb == "signal":
			p.report(k, ReportEnded, sup.ExitShutdown, "signal: killed")
		case verb == "release":
			p.ask(Command{ReleaseNode: &ReleaseNode{Node: sup.NodeName(path)}})
		default:
			p.t.Fatalf("unknown command in %q", remedy)
		}
	}
}

// settleExcept completes all starts, jobs and stops, except the one that hung is in. hung may be nil.
func (p *player) settleExcept(hung *Child) {
	for range 30 {
		p.apply(Command{Tick: &Tick{}})
		for _, c := range slices.Collect(p.s.On("n1")) {
			switch {
			case hung != nil && c.Key == hung.Key && c.Inc == hung.Inc && c.Phase == hung.Phase && !c.Now:
				continue
			case c.Phase == Stopping, c.Spec.IsJob():
				p.report(c.Key, ReportEnded, sup.ExitNormal, "")
			case c.Phase == Placed:
				p.report(c.Key, ReportRunning, "", "")
			default:
				continue
			}
			break
		}
	}
}

// The last request of each script waits for a child that hangs. "deploy V" applies the children.
func TestRemediesEndTheirWaits(t *testing.T) {
	const (
		web     = `{"id": "web", "command": "/$V", "port": 80, "route": "shop.test"}`
		job     = `{"id": "job", "command": "/$V", "restart": "transient", "ready": {"exit": true}}`
		migrate = job + `, {"id": "web", "command": "/$V", "after": ["job"]}`
		nested  = `{"id": "sub", "supervisor": {"children": [` + migrate + `]}}`
		group   = `{"id": "sub", "supervisor": {"strategy": "rest_for_one", "children": [` + job + `,` + web + `]}}`
		db      = `{"id": "db", "command": "/v1"}`
		running = "deploy v1 | complete | "
		update  = running + "deploy v2 | ended app/web shutdown | "
		overlap = running + "deploy v2 | leader | deploy v3"
	)
	for name, c := range map[string]struct {
		children, script, hung string
		outcome                sup.Code
	}{
		"an update":            {web, update + "deploy v3", "web", ""},
		"a crash meanwhile":    {db + "," + web, update + "ended app/db error | deploy v3", "web", ""},
		"a first start":        {web, "deploy v1 | deploy v2", "web", sup.CodeSupervisorStopped},
		"a first job":          {migrate, "deploy v1 | deploy v2", "job", sup.CodeSupervisorStopped},
		"a job":                {migrate, overlap, "job", ""},
		"its own job":          {migrate, running + "deploy v2", "job", sup.CodeRolloutCancelled},
		"a job and a rollback": {migrate, running + "deploy v2 | leader | deploy v1", "job", ""},
		"a nested job":         {nested, overlap, "sub/job", ""},
		"a job in a group":     {group, running + "deploy v2 | ended app/sub/web shutdown | leader | deploy v3", "sub/job", ""},
		"a repeated job":       {migrate, running + "restart app/job | deploy v2", "job", ""},
		"a dependency":         {db + `, {"id": "web", "command": "/$V", "after": ["db"]}`, running + "ended app/db error | deploy v2", "db", sup.CodeRolloutCancelled},
		"an added child":       {db, running + "ended app/db error | addweb | deploy v1", "web", ""},
		"a rolling restart":    {web, running + "roll | ended app/web shutdown | deploy v2", "web", ""},
		"a stop":               {db, running + "halt app/db", "db", ""},
		"a termination":        {db, running + "terminate app/db", "db", ""},
		"the stop of the app":  {db, running + "stop app", "db", ""},
		"the stop of an apply": {web, running + "deploy v2", "web", ""},
		"a lost host":          {`{"id": "db", "command": "/v1", "on_disconnect": "keep"}`, running + "down n1 | halt app/db", "db", ""},
	} {
		for _, version := range []int{8, format.Version} {
			t.Run(fmt.Sprint(name, "/", version), func(t *testing.T) {
				p := newPlayer(t, version)
				p.playDeploys("nodes n1 | "+c.script+" | leader", map[string]func(string){
					"deploy":   func(v string) { p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(t, c.children, v)}}) },
					"complete": func(string) { p.settleExcept(nil) },
					"roll":     func(string) { p.ask(Command{RollingRestart: &RollingRestart{Supervisor: appName}}) },
					"addweb": func(string) {
						p.ask(Command{StartChild: &StartChild{Supervisor: appName, Spec: &deployment(t, web, "v1").Children[0]}})
					},
				})
				request := p.keys
				w := p.s.RequestWait(appName, fmt.Sprint("k", request))
				p.want("the blocking child", w.Child, "app/"+c.hung)
				k, _ := w.Child.Parent()
				hung := p.s.Child(k)
				p.settleExcept(hung)
				p.wantOutcome("pending")

				p.followRemedy(w.Remedy)
				p.settleExcept(hung)
				p.elapse(time.Minute) // for update.monitor
				p.keys = request
				p.wantOutcome(c.outcome)
			})
		}
	}
}

func TestRetryIsNotAdvisedToInterrupt(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | apply app a | apply app a")
	want := sup.Wait{Queued: true, Child: "app/a", Reason: "app/a is starting"}
	if got := p.s.RequestWait(appName, "k2"); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	p.want("an unknown request", p.s.RequestWait(appName, "k3").Reason, "")
}
