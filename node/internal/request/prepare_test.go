package request

import (
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

func TestEveryRouteRejectsCollidingIDs(t *testing.T) {
	worker := func(id, set sup.ChildID, after ...sup.ChildID) sup.ChildSpec {
		return sup.ChildSpec{ID: id, ReplicaOf: set, After: after, Behavior: "go"}
	}
	for want, spec := range map[string]sup.Spec{
		`"web" cannot start after itself`: {Children: []sup.ChildSpec{worker("web.1", "web"), worker("web.2", "web", "web")}},
		`duplicate id "web"`:              {Children: []sup.ChildSpec{worker("web.1", "web"), worker("web", "")}},
		`"db" is not a replica of "web"`:  {Children: []sup.ChildSpec{worker("db", "web")}},
		`invalid empty replica set "web"`: {EmptySets: []sup.EmptySet{{Index: -1, Spec: worker("web", "")}}},
	} {
		top, nested := spec, sup.ChildSpec{ID: "sub", Supervisor: &spec}
		top.Name = "shop"
		for route, cmd := range map[string]fsm.Command{
			"start":   {StartSupervisor: &fsm.StartSupervisor{Spec: top}},
			"apply":   {ApplyManifest: &fsm.ApplyManifest{Spec: top}},
			"subtree": {StartChild: &fsm.StartChild{Supervisor: "shop", Spec: &nested}},
		} {
			if _, err := Prepare(cmd); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %s", route, err, want)
			}
		}
	}
	for want, spec := range map[string]sup.ChildSpec{
		"cannot start after itself": worker("web", "", "web"),
		"scale the set":             worker("web.3", "web"),
	} {
		if _, err := Prepare(fsm.Command{StartChild: &fsm.StartChild{Spec: &spec}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("start_child: got %v, want %s", err, want)
		}
	}
}

func TestStartChildExpandsCountsInSubtree(t *testing.T) {
	tree := sup.Spec{Children: []sup.ChildSpec{{ID: "web", Behavior: "go", Count: new(2)}}}
	cmd, err := Prepare(fsm.Command{StartChild: &fsm.StartChild{Spec: &sup.ChildSpec{ID: "sub", Supervisor: &tree}}})
	if err != nil {
		t.Fatal(err)
	}
	if got := cmd.StartChild.Spec.Supervisor.Children; len(got) != 2 || got[1].ID != "web.2" {
		t.Errorf("the subtree has the children %+v", got)
	}
}

func TestTemplateChildIsValidatedLikeManifest(t *testing.T) {
	s := fsm.New()
	pool := sup.Spec{Name: "pool", Strategy: sup.SimpleOneForOne, ChildTemplate: &sup.ChildSpec{Behavior: sup.ExecBehavior}}
	s.Apply(1, fsm.Entry{Commands: []fsm.Command{
		{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: format.Version}},
		{StartSupervisor: &fsm.StartSupervisor{Spec: pool.WithDefaults()}},
	}})
	for arg, want := range map[string]string{
		`{"command": "/bin/true"}`:                          "",
		`{"command": "bin/true"}`:                           "args[0].command",
		`{"command": "/bin/true", "ready": {"exit": true}}`: "restart",
	} {
		args := [][]byte{[]byte(arg)}
		for _, cmd := range []fsm.Command{
			{StartChild: &fsm.StartChild{Supervisor: "pool", Args: args}},
			{Activate: &fsm.Activate{Key: sup.Key{Supervisor: "pool", Child: "a"}, Create: true, Args: args}},
		} {
			cmd.Request = &fsm.Request{Key: "k"}
			got := ""
			if p := CheckTemplate(cmd, func(read func(*fsm.State)) { read(s) }); p != nil {
				got = p.Errors[0].Location
			}
			if got != want {
				t.Errorf("%s: error at %q, want %q", arg, got, want)
			}
		}
	}
}
