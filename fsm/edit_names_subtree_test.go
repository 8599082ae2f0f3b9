package fsm

import (
	"fmt"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// subtreeRenames are the ways in which the names in app/sub can depart from its spec.
var subtreeRenames = map[string]string{
	"deleted":                  "unname db",
	"added":                    "name app/sub/y cache",
	"moved to a sibling":       "unname db | name app/sub/y db",
	"moved up":                 "unname db | name app/a db",
	"moved down":               "unname db | name app/sub/deep/z db",
	"moved to another subtree": "unname db | name app/next/x db",
	"moved to another tree":    "unname db | name other/o db",
}

// namedTree returns a player that runs the returned manifest, a group in which app/sub/x is named db.
func namedTree(t *testing.T) (*player, sup.Spec) {
	m := deployment(t, `{"id": "a", "command": "/a"},
		{"id": "sub", "supervisor": {"children": [
			{"id": "x", "command": "/x", "names": ["db"]}, {"id": "y", "command": "/y"},
			{"id": "pool", "command": "/pool", "count": 1},
			{"id": "deep", "supervisor": {"children": [{"id": "z", "command": "/z"}]}}]}},
		{"id": "next", "supervisor": {"children": [{"id": "x", "command": "/x"}]}},
		{"id": "web", "command": "/web", "count": 1}`, "")
	m.Strategy = sup.RestForOne
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start other o | finish")
	p.applyAndFinish(&ApplyManifest{Spec: m})
	return p, m
}

func (p *player) applyAndFinish(apply *ApplyManifest) {
	p.t.Helper()
	p.ask(Command{ApplyManifest: apply})
	p.run("finish")
	p.wantOutcome("")
}

func (p *player) export() sup.Spec {
	p.t.Helper()
	m, problem := p.s.Manifest("app", 0)
	p.want("export", problem, "<nil>")
	return m
}

func (p *player) wantNoChanges(m sup.Spec) {
	p.t.Helper()
	changes, problem := p.s.Changes(&m)
	p.want("problem", problem, "<nil>")
	p.want("changes in "+compact(changes), len(changes), "0")
}

// afterEachRename runs act after each of subtreeRenames, and checks that it changes no name.
func afterEachRename(t *testing.T, act func(*player)) {
	for name, script := range subtreeRenames {
		t.Run(name, func(t *testing.T) {
			p, _ := namedTree(t)
			p.run(script)
			p.wantOutcome("")
			names := fmt.Sprint(p.s.allNames())
			act(p)
			p.want("names", p.s.allNames(), names)
		})
	}
}

func TestExportOfRenamedSubtreeChangesNothing(t *testing.T) {
	afterEachRename(t, func(p *player) {
		m := p.export()
		p.wantNoChanges(m)
		declared := map[string]sup.Key{}
		for name, k := range sup.Named("app", m.Children) {
			declared[name] = k
		}
		for _, n := range p.s.allNames() {
			if n.Key.Supervisor != "other" {
				p.want("exported holder of "+n.Name, declared[n.Name], n.Key.String())
			}
		}
		p.applyAndFinish(&ApplyManifest{Spec: m})
	})
}

func TestScaleLeavesRenamedSubtreeAlone(t *testing.T) {
	for _, set := range []sup.Key{key("app", "web"), key("app/sub", "pool")} {
		t.Run(string(set.Child), func(t *testing.T) {
			afterEachRename(t, func(p *player) {
				was := p.s.Child(key("app/sub", "y")).Inc
				apply, problem := resolveScale(p.s, &Scale{Set: set, Count: 2})
				p.want("problem", problem, "<nil>")
				p.applyAndFinish(apply)
				p.want("replicas", len(p.s.Replicas(set)), "2")
				p.want("incarnation", p.s.Child(key("app/sub", "y")).Inc, fmt.Sprint(was))
			})
		})
	}
}

func TestResumeKeepsNamesInSubtree(t *testing.T) {
	afterEachRename(t, func(p *player) {
		p.run("stop app | finish | resume app | finish")
		p.wantOutcome("")
	})
}

func TestRevertedSubtreeKeepsNames(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app sub{;x&db} | finish | unname db | name app/sub/x cache")
	p.run("apply app sub | ended app/sub/x shutdown | leader | initfailed app/sub no | finish")
	p.wantOutcome(sup.CodeInitFailed)
	p.want("names", p.s.allNames(), "[{cache app/sub/x}]")
}

// Entering the subtree would remove its undeclared children, or restart it with its group.
func TestUnchangedManifestSkipsRenamedSubtree(t *testing.T) {
	p, m := namedTree(t)
	p.run("name app/sub/y cache | name app/next/x queue")
	p.wantNoChanges(m)
	for _, count := range []int{2, 1} {
		apply, _ := resolveScale(p.s, &Scale{Set: key("app", "web"), Count: count})
		p.applyAndFinish(apply)
	}
	p.wantNoChanges(m)
}

func TestExportOmitsNamesOfNestedReplicas(t *testing.T) {
	p := deployed(t, `{"id": "sub", "supervisor": {"children": [{"id": "pool", "command": "/pool", "count": 2}]}},
		{"id": "cell", "count": 2, "supervisor": {"children": [{"id": "x", "command": "/x"}]}}`)
	p.run("name app/sub/pool.1 db | name app/cell.1/x cache")
	p.want("names", len(p.s.allNames()), "2")
	for name := range sup.Named("app", p.export().Children) {
		t.Errorf("the export declares %s, which a manifest cannot give to a replica", name)
	}
}

func TestApplyAdoptsNamesThatSubtreeAlreadyHas(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app sub{;x&db} | finish | unname db | name app/sub/x cache")
	p.run("apply app sub{;x&cache} | finish | restart app/sub | finish")
	p.want("names", p.s.allNames(), "[{cache app/sub/x}]")
}

func TestApplyRepairsPartialSubtreeWithNewNames(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app sub{;x,y} | finish")
	p.run("apply app sub{;x#2,y} | ended app/sub/x shutdown | leader | initfailed app/sub/x no | finish")
	p.run("terminate app/sub/y | finish | name app/sub/x db | apply app sub{;x&db,y} | finish")
	p.want("children", p.s.CountChildren("app/sub"), "2")
}

func TestExportNamesAbsentChildUnlessNameIsTaken(t *testing.T) {
	p := newPlayer(t, format.Version)
	p.run("nodes n1 | start app a sub{;x&db,y} | finish | terminate app/sub/x | finish")
	p.want("while free", p.export().Children[1].Supervisor.Children[0].Names, "[db]")
	p.run("name app/a db")
	p.want("once taken", p.export().Children[1].Supervisor.Children[0].Names, "[]")
	p.wantNoChanges(p.export())
}

func TestVersion3ResumesSubtreeWithDeclaredNames(t *testing.T) {
	p := newPlayer(t, 3)
	p.run("nodes n1 | start app sub{;x&db} | finish | unname db | stop app | finish | resume app | finish")
	p.want("names", p.s.allNames(), "[{db app/sub/x}]")
}
