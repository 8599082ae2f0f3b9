package admission

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

// manifestOf returns the apply of the manifest shop with the given JSON members.
func (w *world) manifestOf(members string) fsm.Command {
	w.t.Helper()
	var spec sup.Spec
	if err := json.Unmarshal([]byte(`{"name": "shop", `+members+`}`), &spec); err != nil {
		w.t.Fatal(err)
	}
	prepared, wrong := spec.Prepared()
	if len(wrong) > 0 {
		w.t.Fatal(wrong)
	}
	return apply(prepared)
}

func (w *world) childOf(fields string) fsm.Command {
	w.t.Helper()
	return w.manifestOf(`"children": [{"id": "db", ` + fields + `}]`)
}

// deploy applies a request that must pass the checks.
func (w *world) deploy(cmd fsm.Command) {
	w.t.Helper()
	r := w.checker().Admit(w.t.Context(), cmd, Submit)
	if r.Problem != nil {
		w.t.Fatalf("the request is refused: %v", r.Problem)
	}
	w.do(r.Command)
}

// deployAsBefore applies a request as the last release has stored it, without the checks.
func (w *world) deployAsBefore(cmd fsm.Command) { w.do(format.For(cmd, 11).(fsm.Command)) }

// wantRefusal checks that a request and its dry run are refused with all the texts, or pass if there are none.
func (w *world) wantRefusal(what string, cmd fsm.Command, texts ...string) {
	w.t.Helper()
	for _, mode := range []Mode{Submit, DryRun} {
		p := w.checker().Admit(w.t.Context(), cmd, mode).Problem
		if (p != nil) != (len(texts) > 0) {
			w.t.Errorf("%s: Admit in mode %d = %v, want a refusal with %q", what, mode, p, texts)
			continue
		}
		for _, text := range texts {
			if !strings.Contains(p.Detail, text) {
				w.t.Errorf("%s: the refusal is %q, want %q in it", what, p.Detail, text)
			}
		}
	}
}

func (w *world) child(id sup.ChildID) *fsm.Child {
	return w.state.Child(sup.Key{Supervisor: "shop", Child: id})
}

func TestImageVolumeMustBeCovered(t *testing.T) {
	both := []string{"`volumes: [db-data:/data]`", "`scratch: [/data]`", "`tmpfs: [/data]`"}
	for fields, want := range map[string][]string{
		`"init": true`:                     both,
		`"volumes": ["v:/data/sub"]`:       both,
		`"count": 2`:                       {"run one copy"},
		`"volumes": ["v:/data"]`:           nil,
		`"volumes": ["v:/link"]`:           nil,
		`"tmpfs": ["/data:size=1m"]`:       nil,
		`"scratch": ["/data"], "count": 2`: nil,

		`"restart": "transient", "ready": {"exit": true}`:   both,
		`"schedule": {"every": "1h"}, "args": ["postgres"]`: both,
		`"restart": "temporary", "attach": "optional"`:      both,

		`"restart": "transient", "ready": {"exit": true}, "command": "psql"`: nil,
		`"schedule": {"every": "1h"}, "args": ["pg_dump"]`:                   nil,
		`"restart": "temporary", "attach": "optional", "args": ["psql"]`:     nil,
	} {
		w := newWorld(t)
		w.wantRefusal(fields, w.childOf(`"image": "postgres", `+fields), want...)
	}
	w := newWorld(t)
	w.wantRefusal("a template", pool(workerOf("db postgres -")), "run one copy")
	w.wantRefusal("replicas of a service", w.project(`{"id": "db", "image": "postgres", "count": 2}`), "x-supnode")
	w.wantRefusal("temporary directories", w.childOf(`"image": "java"`))

	const deployed = `"network": "private", "image": "postgres@` + sup.DigestPrefix + `0000000000000000000000000000000000000000000000000000000000000000"`
	w.deployAsBefore(w.childOf(deployed))
	w.wantRefusal("an unchanged child", w.childOf(deployed))
	w.wantRefusal("a restart", fsm.Command{RestartChild: &fsm.RestartChild{Key: w.child("db").Key}})
	w.wantRefusal("a changed child", w.childOf(deployed+`, "args": ["-x"]`), "copy it out")
	added := workerOf("other postgres -").WithDefaults()
	w.wantRefusal("an added child", fsm.Command{StartChild: &fsm.StartChild{Supervisor: "shop", Spec: &added}}, "VOLUME")
}

func TestWriterStaysWithItsHostPath(t *testing.T) {
	const writer = `"image": "app", "network": "private", "volumes": ["/srv/db:/db"]`
	for fields, want := range map[string][]string{
		writer + `, "count": 2`:                                                            {"`selector: {node: NODE}`", "`shared_paths: [/srv/db]`"},
		writer + `, "count": 2, "selector": {"node": "n1"}`:                                nil,
		writer + `, "count": 2, "shared_paths": ["/srv"]`:                                  nil,
		writer + `, "per_node": true`:                                                      nil,
		`"image": "app", "count": 2, "volumes": ["/srv/db:/db:ro", "/opt/a.sock:/a.sock"]`: nil,
	} {
		w := newWorld(t)
		w.wantRefusal(fields, w.childOf(fields), want...)
	}

	w := newWorld(t)
	for _, fields := range []string{writer, writer + `, "args": ["-x"]`} {
		w.deploy(w.childOf(fields))
		if got := w.state.Selector(w.child("db")); got != *sup.OnNode("n1") {
			t.Errorf("%s: the selector is %s, want only n1", fields, got)
		}
	}
	before := w.child("db").Inc
	w.deploy(w.childOf(writer + `, "args": ["-x"], "shared_paths": ["/srv/db"]`))
	if c := w.child("db"); w.state.Selector(c).Pinned() || c.Inc != before {
		t.Errorf("with shared_paths, the selector is %s and the incarnation %v, want no pin and %v", w.state.Selector(c), c.Inc, before)
	}

	w = newWorld(t)
	w.deployAsBefore(w.childOf(writer))
	w.wantRefusal("a deployed writer", w.childOf(writer), "`selector: {node: n1}`", "`shared_paths: [/srv/db]`")
	w.wantRefusal("its rollback", fsm.Command{Rollback: &fsm.Rollback{Name: "shop", Revision: 1}})
}

func TestAddedCountSpreadsTheReplicas(t *testing.T) {
	for _, c := range []struct {
		deployed string
		want     sup.SelectorKind
	}{
		{``, sup.SelectSpread},
		{`, "count": 0`, sup.SelectLocalFirst},
		{`, "count": 1`, sup.SelectLocalFirst},
	} {
		w := newWorld(t)
		w.deployAsBefore(w.manifestOf(`"children": [{"id": "web", "command": "/web"` + c.deployed + `}]`))
		w.deploy(w.manifestOf(`"children": [{"id": "web", "command": "/web", "count": 2}]`))
		if got := w.state.Selector(w.child("web.2")).Kind; got != c.want {
			t.Errorf("after {id: web%s} got count 2, its selector is %s, want %s", c.deployed, got, c.want)
		}
	}
}

func TestNextApplyTakesTheNewDefaultsWithoutRestart(t *testing.T) {
	const web = `{"id": "web", "command": "/web", "count": 2}`
	const old = web + `, {"id": "job", "command": "/job", "restart": "transient", "ready": {"exit": true}},
		{"id": "tree", "supervisor": {"children": [{"id": "leaf", "command": "/leaf"}]}}`
	w := newWorld(t)
	w.deployAsBefore(w.manifestOf(`"restart_intensity": {}, "children": [` + old + `]`))
	leaf := func() *fsm.Child { return w.state.Child(sup.Key{Supervisor: "shop/tree", Child: "leaf"}) }
	before := [...]sup.Incarnation{w.child("web.1").Inc, w.child("job").Inc, leaf().Inc}
	if got := w.child("web.1").ShutdownTimeout().String(); got != "5s" {
		t.Errorf("the stored shutdown_timeout is %s, want 5s", got)
	}

	w.deploy(w.manifestOf(`"children": [` + old + `, {"id": "new", "command": "/new", "count": 2}]`))
	if after := [...]sup.Incarnation{w.child("web.1").Inc, w.child("job").Inc, leaf().Inc}; after != before {
		t.Errorf("the incarnations are %v, want %v as before", after, before)
	}
	for what, c := range map[string]struct{ got, want any }{
		"shutdown_timeout":        {w.child("web.1").ShutdownTimeout(), sup.Duration(30e9)},
		"nested shutdown_timeout": {leaf().ShutdownTimeout(), sup.Duration(30e9)},
		"init_timeout of the job": {w.child("job").InitTimeout(), sup.Duration(3600e9)},
		"exceeded":                {w.state.Supervisor("shop").Spec.Intensity.Exceeded, sup.ExceededWait},
		"nested exceeded":         {w.state.Supervisor("shop/tree").Spec.Intensity.Exceeded, sup.ExceededWait},
		"the deployed selector":   {w.state.Selector(w.child("web.1")).Kind, sup.SelectLocalFirst},
		"the new selector":        {w.state.Selector(w.child("new.1")).Kind, sup.SelectSpread},
	} {
		if c.got != c.want {
			t.Errorf("%s is %v, want %v", what, c.got, c.want)
		}
	}

	stored, _ := w.state.Export("shop", 0)
	collapsed, _ := stored.Collapsed()
	export, _ := json.Marshal(collapsed.Resolved())
	again := w.manifestOf(strings.Trim(string(export), "{}")).ApplyManifest.Spec
	if changes, p := w.state.Changes(&again); len(changes) > 0 || p != nil {
		t.Errorf("the export %s changes %+v, %v; want nothing", export, changes, p)
	}
}

func TestNewSingleRunMustNotBeInThePast(t *testing.T) {
	w := newWorld(t)
	past := w.childOf(`"command": "/db", "schedule": {"at": "2001-01-01T00:00:00Z"}`)
	w.wantRefusal("a new schedule", past, "has passed")
	w.do(past)
	w.wantRefusal("a deployed schedule", past)
}
