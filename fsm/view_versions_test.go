package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

func (p *player) deploy(children, version string) {
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: deployment(p.t.(testing.TB), children, version)}})
}

func (p *player) wantMixed(want string) {
	p.t.Helper()
	info, _ := p.s.Info("app")
	p.want("mixed versions", info.MixedVersions, want)
}

func (p *player) resume() {
	p.run("stop app | finish")
	p.ask(Command{ResumeSupervisor: &ResumeSupervisor{Name: "app"}})
	p.run("finish | reboot")
}

func (p *player) scale(set sup.Key, count int) {
	p.t.Helper()
	apply, refusal := resolveScale(p.s, &Scale{Set: set, Count: count})
	if refusal != nil {
		p.t.Fatalf("scaling %s to %d was refused: %v", set, count, refusal)
	}
	p.ask(Command{ApplyManifest: apply})
	p.run("finish")
	p.wantOutcome("")
}

// exported lists the children of the valid export as ID, ID*COUNT or ID@, followed by any port.
func (p *player) exported() string {
	p.t.Helper()
	m, _ := p.s.Export("app", 0)
	m, err := m.Collapsed()
	if wrong := m.Validate(); err != nil || wrong != nil {
		p.t.Fatalf("invalid export: %v %v", err, wrong)
	}
	var words []string
	for _, c := range m.Children {
		word := string(c.ID)
		if c.Count != nil {
			word += fmt.Sprint("*", *c.Count)
		} else if c.PerNode {
			word += "@"
		}
		words = append(words, strings.TrimSuffix(fmt.Sprint(word, ":", c.Port), ":0"))
	}
	return strings.Join(words, " ")
}

const (
	webPair     = `{"id": "web", "command": "/$V", "count": 2}`
	nestedPair  = `{"id": "tier", "supervisor": {"children": [` + webPair + `]}}`
	firstOfPair = "ended app/web.1 shutdown | leader | running app/web.1 | leader"
	secondFails = " | ended app/web.2 shutdown | leader | initfailed app/web.2 no | finish"
)

func TestMixedVersionsFollowSpecs(t *testing.T) {
	t.Run("resume", func(t *testing.T) {
		for _, version := range []int{4, format.Version} {
			p := newPlayer(t, version)
			p.run("nodes n1 n2")
			p.deploy(webPair, "v1")
			p.run("finish")
			p.deploy(webPair, "v2")
			p.run(firstOfPair + secondFails)
			p.wantMixed("true")
			p.run(fmt.Sprint("upgrade ", format.Version))
			p.resume()
			p.wantMixed("true")
			p.run("terminate app/web.1 | finish") // the only replica on v2
			p.wantMixed("false")
		}
	})
	t.Run("stop during the apply", func(t *testing.T) {
		p := deployed(t, webPair)
		p.deploy(webPair, "v2")
		p.run(firstOfPair)
		p.resume()
		p.want("replicas", p.versions("app"), "[v2 v1]")
		p.wantMixed("true")
	})
	t.Run("subtree restart", func(t *testing.T) {
		p := deployed(t, nestedPair)
		p.deploy(nestedPair, "v2")
		p.run(strings.ReplaceAll(firstOfPair+secondFails, "app/", "app/tier/") + " | restart app/tier | finish")
		p.wantMixed("true")
		p.deploy(nestedPair, "v1")
		p.run("finish")
		p.wantMixed("false")
	})
	t.Run("manual changes", func(t *testing.T) {
		const db = `{"id": "db", "command": "/db"},`
		p := deployed(t, db+webPair)
		p.run("add app extra | terminate app/db | finish | add app db | finish")
		p.scale(key("app", "web"), 3)
		p.wantMixed("false")
	})
}

func commandPool(version string) sup.Spec {
	template := sup.ChildSpec{Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Command: version})}
	return sup.Spec{Name: "app", Strategy: sup.SimpleOneForOne, ChildTemplate: &template}.WithDefaults()
}

// An apply that restarts no child still gives its template to the keys that are activated meanwhile.
func TestTemplateOfAnInterruptedApplyMakesVersionsMixed(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1")
	p.ask(Command{StartSupervisor: &StartSupervisor{Spec: commandPool("v1"), Home: "n1"}})
	p.apply(Command{Bump: &Bump{Gen: 2}}) // holds the apply
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: commandPool("v2")}})
	p.ask(Command{Activate: &Activate{Key: key("app", "alice"), Create: true}})
	p.run("stop app")
	p.register("n1", sup.ExecBehavior)
	p.apply(Command{Released: &Released{Gen: 2}})
	p.ask(Command{ResumeSupervisor: &ResumeSupervisor{Name: "app"}})
	p.want("alice's command", string(p.s.Child(key("app", "alice")).Spec.Args[0]), `{"command":"v2"}`)
	p.wantMixed("true")
}

func TestExportAndScaleAfterFailedApply(t *testing.T) {
	const (
		web = `, {"id": "web", "command": "/v0", "count": 1}`
		db  = `{"id": "db", "command": "/$V"}`
	)
	for name, c := range map[string]struct{ before, after, export string }{
		"per-node set becomes single": {
			`{"id": "old", "command": "/v0"}, ` + db + `, {"id": "agent", "command": "/v0", "per_node": true}`,
			`{"id": "agent", "command": "/v0"}, ` + db, "db agent@ web*2",
		},
		"set becomes single": {
			`{"id": "old", "command": "/v0"}, ` + db + `, {"id": "api", "command": "/v0", "count": 2}`,
			`{"id": "api", "command": "/v0"}, ` + db, "db api*2 web*2",
		},
		"port changes hands": {
			`{"id": "api", "command": "/v0", "port": 80}, {"id": "db", "command": "/$V", "port": 81}`,
			`{"id": "api", "command": "/v0", "port": 81}, {"id": "db", "command": "/$V", "port": 82}`, "api:80 db:81 web*2",
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := deployed(t, c.before+web)
			if name == "set becomes single" { // only an earlier version pairs the child old with it, and so leaves both forms
				p = newPlayer(t, 11)
				p.run("nodes n1 n2")
				p.deploy(c.before+web, "v1")
				p.run("finish")
			}
			p.deploy(c.after+web, "v2")
			for range 10 {
				if db := p.s.Child(key("app", "db")); db.Phase == Placed {
					break
				}
				p.run("leader")
				if r := p.next(); r != nil && (r.Key.Child != "db" || r.Kind != ReportRunning) {
					p.apply(Command{Report: r})
				}
			}
			p.run("initfailed app/db no | finish")
			p.wantMixed("true")
			before := p.versions("app")
			p.scale(key("app", "web"), 2)
			p.want("children", len(p.versions("app")), fmt.Sprint(len(before)+1))
			p.want("export", p.exported(), c.export)
		})
	}
}

func TestExportThatRestoresAScheduleAppliesOnceTheChildIsTerminated(t *testing.T) {
	const (
		before = `{"id": "api", "command": "/v0", "port": 80}, {"id": "db", "command": "/v0", "port": 81},
			{"id": "job", "command": "/v0", "schedule": {"every": "1h"}}`
		after = `{"id": "api", "command": "/v0", "port": 81}, {"id": "db", "command": "/v0", "port": 82}, {"id": "job", "command": "/v2"}`
	)
	p := deployed(t, before)
	p.run("terminate app/job | finish | add app job | finish") // job now has no schedule
	p.deploy(after, "")
	p.run("ended app/api shutdown | leader | running app/api | leader | ended app/db shutdown | leader | initfailed app/db no | finish")
	export, _ := p.s.Export(appName, 0) // api and db share a port, so it has the last revision's specs

	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: export}})
	p.wantOutcome(sup.CodeConflict)
	p.run("terminate app/job | finish")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: export}})
	p.run("finish")
	p.wantOutcome("")
	p.want("children", p.versions("app"), "[v0 v0 v0:idle]")
	p.wantMixed("false")
}

func TestScaleGivesAddedSubtreesOnlyTheSetOfAContestedID(t *testing.T) {
	current := deployment(t, `{"id": "tier", "count": 1, "supervisor": {"children": [`+webPair+`]}}`, "v1")
	// A failed apply has replaced the replica web.1 with a single child of that ID, and has not yet removed web.2.
	current.Children[0].Supervisor.Children[0] = deployment(t, `{"id": "web.1", "command": "/$V"}`, "v2").Children[0]

	resized, refusal := (&Scale{Set: key("app", "tier"), Count: 2}).Resize(current, nil)
	if refusal != nil {
		t.Fatalf("scaling tier to 2 was refused: %v", refusal)
	}
	var got []string
	for _, tier := range resized.Children {
		for _, c := range tier.Supervisor.Children {
			got = append(got, fmt.Sprintf("%s/%s of %q", tier.ID, c.ID, c.ReplicaOf))
		}
	}
	want := []string{`tier.1/web.1 of ""`, `tier.1/web.2 of "web"`, `tier.2/web.1 of "web"`, `tier.2/web.2 of "web"`}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the children and their sets after scaling tier to 2 (-want +got):\n%s", diff)
	}
}

func TestScaleBringsBackRemovedReplicaOfSubtree(t *testing.T) {
	p := deployed(t, `{"id": "outer", "supervisor": {"children": [`+nestedPair+`]}}`)
	p.run("terminate app/outer/tier/web.1 | finish")
	survivor := p.s.Child(key("app/outer/tier", "web.2")).Inc
	p.scale(key("app/outer/tier", "web"), 2)
	p.want("replicas", p.versions("app"), "[v1 v1]")
	p.want("web.2 was left alone", p.s.Child(key("app/outer/tier", "web.2")).Inc == survivor, "true")
}

func TestDeletingTheOnlyUpdatedChildEndsMixedVersions(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: commandPool("/v1")}})
	p.run("spawn app | spawn app | spawn app | finish")
	p.ask(Command{ApplyManifest: &ApplyManifest{Spec: commandPool("/v2")}})
	p.run("ended app/child_1 shutdown | leader | running app/child_1")
	p.ask(Command{CancelRollout: &CancelRollout{Supervisor: "app"}})
	p.run("finish")
	p.want("children", p.versions("app"), "[v2 v1 v1]")
	p.wantMixed("true")
	p.run("terminate app/child_1")
	p.wantMixed("false")
	p.run("finish")
	p.wantMixed("false")
}

func TestExportKeepsADependencyAfterAFailedRename(t *testing.T) {
	const children = `{"id": "$V", "command": "/v1"}, {"id": "web", "command": "/v1", "after": ["$V"]}`
	p := newPlayer(t, format.Version)
	p.run("nodes n1")
	p.deploy(children, "db")
	p.run("finish")
	p.deploy(children, "pg")
	p.run("ended app/db shutdown | leader | initfailed app/pg no | finish")
	p.want("export", p.exported(), "db web")
	m, _ := p.s.Export(appName, 0)
	p.want("after", m.Children[1].After, "[db]")
}
