package admission

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

const service = `{"id": "web", "image": "app", "network": "private", "init": false}`

// project returns the apply of a Compose project, as today's converter writes it.
func (w *world) project(children string) fsm.Command {
	return w.manifestOf(`"compose": true, "selector": "spread", "origin": {"directory": "/shop", "explicit": true},
		"children": [` + children + `]`)
}

// export returns the members of the manifest that a user gets from the app shop.
func (w *world) export() string {
	stored, _ := w.state.Export("shop", 0)
	export, err := (&backend.Answer{Manifest: new(stored.Escaped())}).Export()
	if err != nil {
		w.t.Fatal(err)
	}
	text, _ := json.Marshal(export.Manifest)
	return string(text[1 : len(text)-1])
}

// pathsOf has the ways to start a child, given the JSON members of its command.
var pathsOf = map[string]func(w *world, command string) fsm.Command{
	"manifest": (*world).childOf,
	"run": func(w *world, command string) fsm.Command {
		return fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: w.childOf(command).ApplyManifest.Spec}}
	},
	"Compose": func(w *world, command string) fsm.Command { return w.project(`{"id": "db", ` + command + `}`) },
	"edited export": func(w *world, command string) fsm.Command {
		w.deploy(w.project(service))
		return w.manifestOf(strings.Replace(w.export(), `"children":[`, `"children":[{"id": "db", `+command+`},`, 1))
	},
	"added child": func(w *world, command string) fsm.Command {
		w.deploy(w.project(service))
		return fsm.Command{StartChild: &fsm.StartChild{Supervisor: "shop", Spec: &w.childOf(command).ApplyManifest.Spec.Children[0]}}
	},
	"template": func(w *world, command string) fsm.Command {
		return w.manifestOf(`"strategy": "simple_one_for_one", "child_template": {` + command + `}`)
	},
	"bare template": func(w *world, command string) fsm.Command {
		w.deploy(pool(sup.ChildSpec{Behavior: sup.ExecBehavior}))
		return fsm.Command{Request: &fsm.Request{}, StartChild: &fsm.StartChild{
			Supervisor: "shop", Args: [][]byte{[]byte("{" + command + "}")},
		}}
	},
	"key of a bare template": func(w *world, command string) fsm.Command {
		w.deploy(pool(sup.ChildSpec{Behavior: sup.ExecBehavior}))
		key := sup.Key{Supervisor: "shop", Child: "db"}
		return fsm.Command{Request: &fsm.Request{}, Activate: &fsm.Activate{
			Key: key, Create: true, Args: [][]byte{[]byte("{" + command + "}")},
		}}
	},
	"Go": func(_ *world, command string) fsm.Command {
		child := sup.ChildSpec{ID: "db", Behavior: sup.ExecBehavior, Args: []json.RawMessage{[]byte("{" + command + "}")}}
		return fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: shop(child)}}
	},
}

func newWorldWithVariables(t *testing.T) *world {
	w := newWorld(t)
	w.do(fsm.Command{PutSecret: &fsm.PutSecret{Name: "plain", Value: []byte("PW=hunter2\n")}},
		fsm.Command{PutSecret: &fsm.PutSecret{Name: "commented", Value: []byte("A=1\nSIGNUP=false # closed\n")}})
	return w
}

func TestEveryPathRefusesAnUnsafeChild(t *testing.T) {
	for command, want := range map[string]string{
		`"image": "postgres"`:                                 "VOLUME",
		`"image": "app", "env": {"A": "x${PW}"}`:              "nothing replaces ${PW} in env.A",
		`"image": "app", "env": {"A": "$PW"}`:                 "nothing replaces $PW in env.A",
		`"image": "app", "args": ["--requirepass", "${PW}"]`:  "nothing replaces ${PW} in args",
		`"image": "app", "args": ["--requirepass", "$PW"]`:    "or write $$PW",
		`"image": "app", "env_secret": "commented"`:           "line 2 of env_secret commented",
		`"image": "app", "env_file": "/etc/commented.env"`:    "line 3 of env_file /etc/commented.env on n1",
		`"command": "/usr/bin/docker", "args": ["run", "db"]`: "Docker daemon",

		`"image": "app", "env_secret": "plain", "files": {"a.conf": {"content": "requirepass ${PW}"}}`: "`expand: true`",
	} {
		for name, request := range pathsOf {
			w := newWorldWithVariables(t)
			w.wantRefusal(name+" with "+command, request(w, command), want)
		}
	}
}

func TestOneOffInheritsWhatAnEarlierReleaseHasDeployed(t *testing.T) {
	for _, command := range []string{
		`"command": "/web", "env_secret": "commented"`,
		`"command": "/web", "env_file": "/etc/commented.env"`,
		`"command": "/web", "env_secret": "plain", "files": {"a.conf": {"content": "requirepass ${PW}"}}`,
	} {
		w := newWorldWithVariables(t)
		run := func(restart string) *sup.Problem {
			cmd := pathsOf["run"](w, command+`, "restart": "`+restart+`"`)
			cmd.StartSupervisor.Spec.Name = "run-1"
			return w.checker().Admit(t.Context(), cmd, Submit).Problem
		}
		if run("temporary") == nil {
			t.Errorf("%s: a one-off command without a source is accepted", command)
		}
		w.do(w.childOf(command)) // without today's checks
		if p := run("temporary"); p != nil {
			t.Errorf("%s: the one-off command is refused: %v", command, p)
		}
		if run("permanent") == nil {
			t.Errorf("%s: a new service is accepted", command)
		}
	}
}

func TestEveryPathMeansTheSame(t *testing.T) {
	for name, request := range pathsOf {
		w := newWorld(t)
		cmd := request(w, `"image": "app", "args": ["$$A", "$${B}", "$$$C", "x$$D"]`)
		w.deploy(cmd)
		if name == "template" {
			w.deploy(fsm.Command{Request: &fsm.Request{}, StartChild: &fsm.StartChild{Supervisor: "shop"}})
		}
		child := w.child("db")
		if child == nil {
			child = w.child(sup.NthChild(1))
		}
		command, _ := sup.ParseExecArgs(child.Spec.Args)
		want := []string{"$A", "${B}", "$$C", "x$$D"}
		if !child.Spec.IsPrivate() || !command.Image.Pinned() || !slices.Equal(command.Args, want) {
			t.Errorf("%s: the child runs %s, want a private network, a pinned image and the arguments %q", name, child.Spec.Args, want)
		}
		again := w.checker().Admit(t.Context(), w.manifestOf(w.export()), DryRun)
		changes, _ := w.state.Changes(&again.Command.ApplyManifest.Spec)
		if again.Problem != nil || slices.ContainsFunc(changes, func(c sup.Change) bool { return c.Action != sup.ChangeSet }) {
			t.Errorf("%s: its export changes %+v, %v; want no restart", name, changes, again.Problem)
		}
	}
}

func TestReferencesThatStayValid(t *testing.T) {
	const file = `"command": "/db", "env_secret": "plain", "files": {"a": `
	for _, fields := range []string{
		`"command": "/bin/sh", "args": ["-c", "$CMD"]`,
		`"image": "app", "args": ["-c", "${CMD}"]`,
		`"command": "/db", "args": ["$1", "$", "$2a$10$hash", "a $B"], "env": {"A": "$$A"}`,
		`"command": "/db", "port": 8000, "args": ["${PORT}"]`,
		file + `{"content": "#!/bin/sh\necho ${PW}"}}`,
		file + `{"content": "${PW}", "expand": false}}`,
		file + `{"content": "${PW}", "expand": true}}`,
		file + `{"content": "${OTHER}"}}`,
		`"image": "app", "env_secret": "plain", "mounts_only": true, "files": {"a": {"content": "${PW}"}}`,
	} {
		w := newWorldWithVariables(t)
		w.wantRefusal(fields, w.childOf(fields))
	}
	for _, fields := range []string{
		`"command": "/db", "args": ["$PW", "${OTHER}"]`,
		`"command": "/db", "env_secret": "commented", "env_file": "/etc/commented.env"`,
		file + `{"content": "${PW}"}}`,
	} {
		w := newWorldWithVariables(t)
		w.do(w.childOf(fields))
		w.wantRefusal("unchanged "+fields, w.childOf(fields))
		w.wantRefusal("the restart of "+fields, fsm.Command{RestartChild: &fsm.RestartChild{Key: w.child("db").Key}})
		w.wantRefusal("changed "+fields, w.childOf(fields+`, "dir": "/tmp"`), "")
	}
}

func TestUploadedFileIsSearchedForReferences(t *testing.T) {
	w := newWorldWithVariables(t)
	w.wantRefusal("a directory",
		w.childOf(`"command": "/db", "env_secret": "plain", "files": {"conf": {"from": "`+string(testBundle)+`"}}`),
		"${PW} in the file conf")
}

func TestDeployedValueKeepsBothDollarSigns(t *testing.T) {
	w := newWorld(t)
	w.do(w.childOf(`"command": "/db", "env": {"PW": "$$ecret"}`))
	w.wantRefusal("the same manifest", w.childOf(`"command": "/db", "env": {"PW": "$$ecret"}`), "env.PW", "$$$")
	before := w.child("db").Inc
	if w.deploy(w.childOf(`"command": "/db", "env": {"PW": "$$$ecret"}`)); w.child("db").Inc != before {
		t.Error("the remedy has restarted the child")
	}
}

func TestProjectOfTheLastReleaseKeepsItsMeaning(t *testing.T) {
	const children = `"children": [{"id": "db", "image": "app", "init": false, "args": ["$A", "$$B", "$${C}"]}]`
	for _, version := range []int{12, 13} {
		w := newWorldOf(t, version)
		w.deploy(w.manifestOf(`"compose": true, "origin": {"directory": "/shop"}, ` + children))
		spec := w.child("db").Spec
		if command, _ := sup.ParseExecArgs(spec.Args); spec.IsPrivate() || !slices.Equal(command.Args, []string{"$A", "$$B", "$${C}"}) {
			t.Errorf("at version %d, the service runs %s, want the host's network and its arguments as they were sent", version, spec.Args)
		}
	}
	w := newWorld(t)
	w.wantRefusal("a saved conversion", w.manifestOf(`"compose": true, `+children), "`network: host`")
}

func TestBackupPolicyNeedsItsVolume(t *testing.T) {
	w := newWorld(t)
	manifest := func(policy, volume string) fsm.Command {
		return w.manifestOf(`"backups": {"` + policy + `": "live"},
			"children": [{"id": "db", "command": "/db", "volumes": ["` + volume + `"]}]`)
	}
	w.wantRefusal("a typo", manifest("pg-data", "pgdata"), "backups.pg-data", "pgdata")
	w.wantRefusal("a mounted volume", manifest("pgdata", "pgdata"))
	w.do(bind("former", "n1"))
	w.wantRefusal("a volume that has outlived its child", manifest("former", "pgdata"))
}
