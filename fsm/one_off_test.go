package fsm

import (
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

func (p *player) runOneOff(n sup.Name) {
	p.ask(Command{StartChild: &StartChild{Supervisor: n, Spec: oneOff("run")}})
	p.run("finish")
}

func TestOneOffCommandOutlastsApplies(t *testing.T) {
	for _, strategy := range []string{" strategy=one_for_one", " strategy=rest_for_one"} {
		p := newPlayer(t, format.Version)
		p.run("nodes n1 | apply app a b" + strategy + " | finish")
		etag := p.s.ETag(appName)
		p.runOneOff(appName)
		p.want("etag after its start", p.s.ETag(appName), etag)
		export, _ := p.s.Export(appName, 0)
		p.want("exported children", len(export.Children), "2")
		first := p.s.Child(key("app", "run"))
		for _, children := range []string{"a b", "a#2 b", "b a c", "d"} {
			p.run("apply app " + children + strategy + " | finish")
			p.wantOutcome("")
			if c := p.s.Child(first.Key); c == nil || c.Inc != first.Inc {
				t.Fatalf("the apply of %s has interrupted it", children)
			}
		}
		etag = p.s.ETag(appName)
		p.run("terminate app/run | finish")
		p.want("etag after its removal", p.s.ETag(appName), etag)
	}
}

func TestPlanSaysWhatBecomesOfAOneOffCommand(t *testing.T) {
	const stopped = "will be stopped, because the manifest replaces or removes "
	const kept = "keeps running with the settings that it started with"
	const sub = `{"id": "sub", "supervisor": {"children": [{"id": "x", "command": "/$V"}]}}`
	for children, fate := range map[string]string{
		sub: kept,
		`{"id": "sub", "supervisor": {"strategy": "one_for_all"}}`:                     stopped + "app/sub",
		`{"id": "other", "command": "/v1"}`:                                            stopped + "app/sub",
		`{"id": "sub", "supervisor": {"children": [{"id": "run", "command": "/v1"}]}}`: stopped + "app/sub/run",
	} {
		p := newPlayer(t, format.Version)
		p.run("nodes n1")
		p.applyAndFinish(&ApplyManifest{Spec: deployment(t, sub, "v1")})
		p.runOneOff("app/sub")
		next := deployment(t, children, "v2")
		changes, _ := p.s.Changes(&next)
		p.want("plan", p.s.Apart(appName, changes), "[the one-off command app/sub/run "+fate+"]")
		p.applyAndFinish(&ApplyManifest{Spec: next})
		c := p.s.Child(key("app/sub", "run"))
		if runs := c != nil && c.Spec.OneOff; runs != (fate == kept) {
			t.Errorf("the plan says that it %s, but runs is %t", fate, runs)
		}
	}
}

func TestApplyKeepsTheCheckpointOfADisplacedChild(t *testing.T) {
	for name, c := range map[string]struct{ script, want string }{
		"apply succeeds":     {"finish", "app/run=1"},
		"supervisor stops":   {"stop app | finish | apply app a run", "app/run=1"},
		"path is terminated": {"terminate app/run", ""},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlayer(t, format.Version)
			p.run("nodes n1 | apply app a run | finish | keep app/run 1 | stop app | finish | start app a keep_data=1 | finish")
			p.runOneOff(appName)
			p.run("apply app a run | reboot | " + c.script + " | finish")
			p.wantCheckpoints(c.want)
		})
	}
}
