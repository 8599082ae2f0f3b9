package admission

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/container/podman"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/manifest/warning"
	"github.com/supnode/supnode/node/internal/admission/preflight"
	sup "github.com/supnode/supnode/supervisor"
)

// A fault makes one check refuse a request.
type fault string

const (
	keyMissing   fault = "key missing"
	binarySecret fault = "binary secret"
	portInUse    fault = "port in use"
	memoryFull   fault = "memory full"
	pullFails    fault = "pull fails"
	volumesApart fault = "volumes apart"
	cannotStart  fault = "cannot start"
)

// symptoms has a part of the refusal that each fault causes.
var symptoms = map[fault]string{
	keyMissing: "which the leader n1 lacks", binarySecret: "NUL byte", portInUse: string(portInUse),
	memoryFull: "reserve.memory", pullFails: string(pullFails), cannotStart: string(cannotStart),
	volumesApart: "volume logs is on n9",
}

var testBundle = sup.Digest(sup.DigestPrefix + strings.Repeat("1", 64))

// world is a state with one node that obeys at once, and the components around it.
type world struct {
	t       *testing.T
	state   *fsm.State
	fault   fault
	fetched []fsm.Start
	failing sup.ChildID // the child whose starts fail
	pushes  int         // the digest of every tag
}

func (w *world) Lacks(string) bool { return w.fault == keyMissing }

func (w *world) SecretWarnings(*sup.Spec) []string { return nil }

func (w *world) ResolveLinks(_ context.Context, _ sup.ImageSource, paths []string) (resolved []string) {
	for _, name := range paths {
		resolved = append(resolved, strings.Replace(name, "/link", "/data", 1))
	}
	return resolved
}

func (w *world) Value(s *fsm.Secret) ([]byte, error) { return s.Current.Value, nil }

func (w *world) Decrypt(*fsm.Secret) ([]byte, bool) {
	if w.fault == binarySecret {
		return []byte("a\x00b"), true
	}
	return []byte("text"), true
}

func (w *world) problem(f fault) *sup.Problem {
	if w.fault != f {
		return nil
	}
	return &sup.Problem{Detail: string(f)}
}

func (w *world) CheckPorts(context.Context, fsm.Services) *sup.Problem { return w.problem(portInUse) }

func (w *world) Prefetch(_ context.Context, starts []fsm.Start) {
	w.fetched = append(w.fetched, starts...)
}

func (w *world) Pin(_ context.Context, spec sup.Spec) (sup.Spec, *sup.Problem) {
	pins := map[sup.Image]sup.Image{}
	for _, source := range spec.Images() {
		if !source.Image.Pinned() {
			pins[source.Image] = source.Image + sup.Image(fmt.Sprintf("@sha256:%064d", w.pushes))
		}
	}
	return spec.WithImages(pins), w.problem(pullFails)
}

func (w *world) Check(_ context.Context, starts []fsm.Start) preflight.Result {
	switch {
	case len(starts) == 0:
		return preflight.Result{}
	case len(starts[0].Nodes) == 0:
		return preflight.Result{Problem: &sup.Problem{Detail: starts[0].Why[0].Reason}}
	}
	return preflight.Result{Problem: w.problem(cannotStart)}
}

func (w *world) Unfit(_ context.Context, starts []fsm.Start) []bool {
	return slices.Repeat([]bool{w.fault == cannotStart}, len(starts))
}

func (w *world) checker() *Checker {
	return &Checker{Leader: "n1", View: func(read func(*fsm.State)) { read(w.state) }, Keys: w, Ports: w, Bundles: w, Images: w, Nodes: w,
		EnvFiles: w, OpenBundle: w.openBundle}
}

func (w *world) FindComment(_ context.Context, nodes []*fsm.Node, paths []string) (EnvComment, bool) {
	if len(nodes) == 0 || !strings.Contains(paths[0], "commented") {
		return EnvComment{}, false
	}
	return EnvComment{Node: nodes[0].Name, Path: paths[0], Line: 3}, true
}

// openBundle returns an archive with a file that refers to the variable PW.
func (w *world) openBundle(context.Context, sup.Digest) (*os.File, error) {
	var archive bytes.Buffer
	entries := tar.NewWriter(&archive)
	name := filepath.Join(w.t.TempDir(), "bundle")
	err := errors.Join(entries.AddFS(fstest.MapFS{"a.conf": {Data: []byte("requirepass ${PW}")}}), entries.Close())
	if err := errors.Join(err, os.WriteFile(name, archive.Bytes(), 0o600)); err != nil {
		w.t.Fatal(err)
	}
	return os.Open(name)
}

func newWorld(t *testing.T) *world { return newWorldOf(t, format.Version) }

func newWorldOf(t *testing.T, version int) *world {
	w := &world{t: t, state: fsm.Options{ShareSpecs: true}.New()}
	w.do(fsm.Command{Bootstrap: &fsm.Bootstrap{Cluster: "c", Version: version, Settings: fsm.Settings{HeartbeatInterval: 500e6, LeaseTTL: 3e9}}},
		fsm.Command{Establish: &fsm.Establish{Term: 2, Leader: "n1"}},
		fsm.Command{Register: &fsm.Register{Node: "n1", ID: "id", Addr: "127.0.0.1:7101", Voter: true, Level: format.Version,
			Behaviors: []string{"actor", "exec"}, Tags: []fsm.Tag{{Key: fsm.CapacityTag, Value: "1073741824"}}}},
		fsm.Command{PutSecret: &fsm.PutSecret{Name: "db", Value: []byte("ciphertext"), KeyID: "k1"}},
		fsm.Command{ListBundle: &fsm.ListBundle{Digest: testBundle}})
	return w
}

// do applies commands, and then starts and stops children until none is waiting.
func (w *world) do(commands ...fsm.Command) {
	w.t.Helper()
	for e := (fsm.Entry{Commands: commands}); len(e.Commands)+len(e.Placements) > 0; {
		for _, result := range w.state.Apply(w.state.Index()+1, e).Results {
			if result.Problem != nil && w.failing == "" {
				w.t.Fatal(result.Problem)
			}
		}
		e = fsm.Entry{}
		for c := range w.state.Wanting() {
			e.Placements = append(e.Placements, fsm.Placement{Key: c.Key, Node: "n1", Session: w.state.Node("n1").Session})
		}
		for c := range w.state.On("n1") {
			if c.Phase == fsm.Placed && c.Key.Child == w.failing {
				e.Commands = append(e.Commands, fsm.Command{Report: &fsm.Report{Key: c.Key, Inc: c.Inc, Kind: fsm.ReportInitFailed, Reason: sup.ExitError}})
			} else if c.Phase == fsm.Placed {
				e.Commands = append(e.Commands, fsm.Command{Report: &fsm.Report{Key: c.Key, Inc: c.Inc, Kind: fsm.ReportRunning}})
			} else if c.Phase == fsm.Stopping {
				e.Commands = append(e.Commands, fsm.Command{Report: &fsm.Report{Key: c.Key, Inc: c.Inc, Kind: fsm.ReportEnded, Reason: sup.ExitShutdown}})
			}
		}
	}
}

// command returns a container with a bundle and a secret.
func command(id sup.ChildID) sup.ChildSpec {
	return sup.ChildSpec{ID: id, Behavior: sup.ExecBehavior, Secrets: map[string]string{"PASSWORD": "db"},
		Args: sup.Args(sup.ExecArgs{Image: sup.Image("docker.io/library/alpine@" + testBundle), Bundle: testBundle, Command: "./" + string(id)})}
}

// web returns a child that gives every check something to look at.
func web() sup.ChildSpec {
	c := command("web")
	args, _ := sup.ParseExecArgs(c.Args)
	args.Volumes = []string{"data:/data", "logs:/logs"}
	c.Args = sup.Args(args)
	c.Port, c.Publish, c.Reserve = 8080, sup.Publish{{Listen: "127.0.0.1:80"}}, &sup.Reserve{Memory: 600 << 20}
	return c
}

func shop(children ...sup.ChildSpec) sup.Spec {
	return sup.Spec{Name: "shop", Children: children}.WithDefaults()
}

func apply(spec sup.Spec) fsm.Command {
	return fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: spec}}
}

func pool(template sup.ChildSpec) fsm.Command {
	return apply(sup.Spec{Name: "shop", Strategy: sup.SimpleOneForOne, ChildTemplate: &template}.WithDefaults())
}

func bind(volume sup.ChildID, node sup.NodeName) fsm.Command {
	return fsm.Command{BindVolume: &fsm.BindVolume{Volume: fsm.Volume{Key: fsm.VolumeKey("shop", volume), Node: node, Copy: "copy"}}}
}

// A route is a way to start a child.
type route struct {
	before  []fsm.Command
	request fsm.Command
	exempt  []fault // the faults that do not concern it
}

func routes() map[string]route {
	webKey, running := sup.Key{Supervisor: "shop", Child: "web"}, []fsm.Command{apply(shop(web()))}
	nested := []fsm.Command{apply(shop(sup.ChildSpec{ID: "sub", Supervisor: &sup.Spec{Children: []sup.ChildSpec{web()}}}))}
	stop := fsm.Command{StopSupervisor: &fsm.StopSupervisor{Name: "shop"}}
	scheduled := command("web")
	scheduled.Schedule = &sup.Schedule{Cron: "@daily"}
	// Existing children and templates have their ports, reservations, volumes and images already.
	existing := []fault{portInUse, memoryFull, pullFails, volumesApart}
	return map[string]route{
		"start":    {request: fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: shop(web())}}},
		"create":   {request: apply(shop(web()))},
		"update":   {before: []fsm.Command{apply(shop(command("web")))}, request: apply(shop(web()))},
		"recreate": {before: append(running, stop), request: apply(shop(web()))},
		"resume":   {before: append(running, stop), request: fsm.Command{ResumeSupervisor: &fsm.ResumeSupervisor{Name: "shop"}}},
		"rollback": {before: append(running, apply(shop(command("web")))), request: fsm.Command{Rollback: &fsm.Rollback{Name: "shop", Revision: 1}}},
		"return": {before: []fsm.Command{apply(shop()), {StartChild: &fsm.StartChild{Supervisor: "shop", Spec: &shop(web()).Children[0]}}, stop},
			request: fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: shop(), KeepData: true}}},
		"config file": {request: fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: shop(web()), Once: true}},
			exempt: []fault{portInUse, memoryFull, volumesApart}}, // its nodes may not have joined
		"add": {before: []fsm.Command{apply(shop())}, request: fsm.Command{StartChild: &fsm.StartChild{Supervisor: "shop", Spec: &shop(web()).Children[0]}},
			exempt: []fault{memoryFull}}, // the placement refuses it
		"add from template": {[]fsm.Command{pool(command(""))}, fsm.Command{StartChild: &fsm.StartChild{Supervisor: "shop"}}, existing},
		"create on demand":  {[]fsm.Command{pool(command(""))}, fsm.Command{Activate: &fsm.Activate{Key: webKey, Create: true}}, existing},
		"restart child":     {running, fsm.Command{RestartChild: &fsm.RestartChild{Key: webKey}}, existing},
		"restart subtree":   {nested, fsm.Command{RestartChild: &fsm.RestartChild{Key: sup.Key{Supervisor: "shop", Child: "sub"}}}, existing},
		"rolling restart":   {running, fsm.Command{RollingRestart: &fsm.RollingRestart{Supervisor: "shop"}}, existing},
		"nested rotation":   {nested, fsm.Command{RollingRestart: &fsm.RollingRestart{Supervisor: "shop", Secret: "db"}}, existing},
		"restart on a drained node": {append(running, fsm.Command{Drain: &fsm.Drain{Node: "n1"}}),
			fsm.Command{RestartChild: &fsm.RestartChild{Key: webKey}}, existing},
		"run a schedule": {[]fsm.Command{apply(shop(scheduled))}, fsm.Command{ControlSchedule: &fsm.ControlSchedule{Key: webKey, Action: sup.ScheduleRun}},
			append(existing, cannotStart)}, // it stops nothing, and the run records its failure
	}
}

func TestEveryRequestPassesEveryCheck(t *testing.T) {
	for name, r := range routes() {
		for _, f := range []fault{"", keyMissing, binarySecret, portInUse, memoryFull, pullFails, volumesApart, cannotStart} {
			t.Run(name+"/"+string(f), func(t *testing.T) {
				w := newWorld(t)
				for _, cmd := range r.before {
					w.do(cmd)
				}
				if w.fault = f; f == memoryFull && !slices.Contains(r.exempt, f) {
					hog := sup.ChildSpec{ID: "hog", Behavior: "actor", Reserve: &sup.Reserve{Memory: 600 << 20}}
					w.do(apply(sup.Spec{Name: "other", Children: []sup.ChildSpec{hog}}.WithDefaults()))
				}
				if f == volumesApart && !slices.Contains(r.exempt, f) {
					w.do(bind("data", "n1"), bind("logs", "n9"))
				}
				r.request.Request = &fsm.Request{Key: "key"}
				refused := f != "" && !slices.Contains(r.exempt, f)
				for _, mode := range []Mode{Submit, DryRun} {
					p := w.checker().Admit(t.Context(), r.request, mode).Problem
					if refused != (p != nil) || refused && !strings.Contains(p.Detail, symptoms[f]) {
						t.Errorf("mode %d: got %v, want a refusal: %t", mode, p, refused)
					}
				}
				if f == memoryFull || f == volumesApart {
					return // the request could not be placed
				}
				w.do(r.request)
				if p := w.checker().Admit(t.Context(), r.request, Submit).Problem; p != nil {
					t.Errorf("a retry must get the recorded outcome, not %v", p)
				}
			})
		}
	}
}

// A new client command must be given a route above, or be listed here.
func TestEveryStartingCommandHasARoute(t *testing.T) {
	startsNothing := []string{
		"StopSupervisor", "PurgeSupervisor", "CancelRollout", "TerminateChild", "StopChild", "Passivate", "SetName",
		"PutSecret", "RevertSecret", "RekeySecret", "DeleteSecret", "ForgetNode", "ReleaseNode", "ShutdownCluster", "Upgrade", "Set",
		"ChangeTokens", "SetMaintenance",
		"BindVolume",
		"Drain", "Rebalance", // each of their moves is checked by Unfit
	}
	for field := range reflect.TypeFor[fsm.Command]().Fields() {
		var cmd fsm.Command
		reflect.ValueOf(&cmd).Elem().FieldByIndex(field.Index).Set(reflect.New(field.Type.Elem()))
		covered := cmd.Role() == "" || slices.Contains(startsNothing, field.Name)
		for _, r := range routes() {
			covered = covered || !reflect.ValueOf(r.request).FieldByIndex(field.Index).IsNil()
		}
		if !covered {
			t.Errorf("%s has no route; if it can start a child, declare it with startingCommand in fsm", field.Name)
		}
	}
}

func TestMovesAreChecked(t *testing.T) {
	for _, f := range []fault{"", keyMissing, binarySecret, cannotStart} {
		w := newWorld(t)
		w.fault = f
		if unfit := w.checker().Unfit(t.Context(), []fsm.Start{{Spec: new(web())}}); unfit[0] != (f != "") {
			t.Errorf("%q: unfit is %t", f, unfit[0])
		}
	}
}

func TestRestartChecksOnlyWhatItStops(t *testing.T) {
	w := newWorld(t)
	plain := sup.ChildSpec{ID: "plain", Behavior: "actor"}
	w.do(apply(shop(web(), plain)))
	w.fault = keyMissing
	restart := func(id sup.ChildID) *sup.Problem {
		cmd := fsm.Command{RestartChild: &fsm.RestartChild{Key: sup.Key{Supervisor: "shop", Child: id}}}
		return w.checker().Admit(t.Context(), cmd, Submit).Problem
	}
	if p := restart("plain"); p != nil {
		t.Errorf("the secret of a sibling blocks a restart: %v", p)
	}
	w.do(fsm.Command{StopChild: &fsm.StopChild{Key: sup.Key{Supervisor: "shop", Child: "web"}}})
	if w.fault = cannotStart; restart("web") != nil {
		t.Error("a child that is not running must be allowed to try")
	}
}

func TestOnlyFirstChildOfTemplateWaitsForDownloads(t *testing.T) {
	w, add := newWorld(t), fsm.Command{StartChild: &fsm.StartChild{Supervisor: "shop"}, Request: &fsm.Request{}}
	w.do(pool(command("")))
	for range 2 {
		w.checker().Admit(t.Context(), add, Submit)
		w.do(fsm.Command{StartChild: add.StartChild})
	}
	if len(w.fetched) != 1 {
		t.Errorf("%d children waited", len(w.fetched))
	}
}

func TestDryRunWarnsOfFixedPorts(t *testing.T) {
	w := newWorld(t)
	w.do(apply(shop(web())))
	for _, c := range []struct {
		supervisor sup.Name
		port       int
		require    map[string]string
		want       string
	}{
		{"blog", 8080, nil, "blog/web uses port 8080, which shop/web uses on node n1"},
		{"blog", 7101, nil, "blog/web uses port 7101, which supnode itself uses on node n1"},
		{"blog", 8081, nil, ""},
		{"blog", 8080, map[string]string{"zone": "elsewhere"}, ""},
		{"shop", 8080, nil, ""},
	} {
		child := command("web")
		child.Port, child.Require = c.port, c.require
		spec := sup.Spec{Name: c.supervisor, Children: []sup.ChildSpec{child}}.WithDefaults()
		got := ""
		for _, found := range w.checker().Admit(t.Context(), apply(spec), DryRun).Warnings {
			if found.Kind == warning.PortConflict {
				got, _, _ = strings.Cut(found.Message, ";")
			}
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestUnknownBehaviorIsToldFromUnavailableNodes(t *testing.T) {
	w := newWorld(t)
	unknown := func(behavior string) bool {
		spec := shop(sup.ChildSpec{ID: "web", Behavior: behavior})
		return w.state.Starts(&spec, spec.Creation(), 1)[0].NoBehavior
	}
	if !unknown("typo") || unknown("actor") {
		t.Errorf("typo: %t, actor: %t", unknown("typo"), unknown("actor"))
	}
	if w.do(fsm.Command{Drain: &fsm.Drain{Node: "n1"}}); unknown("typo") {
		t.Error("the drain must be reported first")
	}
}

// An earlier child of the manifest may create what the command lacks.
func TestCreationOnlyWarnsOfHostCommand(t *testing.T) {
	w := newWorld(t)
	w.fault = cannotStart
	cmd := apply(shop(sup.ChildSpec{ID: "web", Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Bundle: testBundle, Command: "./web"})}))
	if p := w.checker().Admit(t.Context(), cmd, Submit).Problem; p != nil || len(w.fetched) == 0 {
		t.Errorf("got %v after %d downloads", p, len(w.fetched))
	}
	if r := w.checker().Admit(t.Context(), cmd, DryRun); r.Problem != nil || !slices.Equal(r.Warnings, warning.List(warning.Start, string(cannotStart))) {
		t.Errorf("dry run: %v, %v", r.Problem, r.Warnings)
	}
}

func (w *world) Inspect(image sup.Image) (podman.Image, bool) {
	if strings.HasPrefix(string(image), "postgres") {
		return podman.Image{Entrypoint: "entrypoint.sh", CmdWords: []string{"postgres"}, Config: sup.ImageConfig{Volumes: []string{"/data"}}}, true
	}
	if strings.HasPrefix(string(image), "java") {
		return podman.Image{Config: sup.ImageConfig{Volumes: []string{"/tmp", "/var/tmp"}}}, true
	}
	if strings.HasPrefix(string(image), "python") {
		return podman.Image{CmdWords: []string{"python", "app.py"}}, true
	}
	return podman.Image{}, false
}

// A client that loses its connection repeats a request while the first attempt is still being checked.
func TestRetryIsNotRefusedForWhatItsFirstAttemptStarted(t *testing.T) {
	w, cmd := newWorld(t), apply(shop(web()))
	cmd.Request = &fsm.Request{Key: "key"}
	c := w.checker()
	c.Ports = portCheck(func() *sup.Problem {
		w.do(cmd)
		return &sup.Problem{Detail: string(portInUse)}
	})
	if p := c.Admit(t.Context(), cmd, Submit).Problem; p != nil {
		t.Errorf("the request has been applied, but its retry got %v", p)
	}
}

type portCheck func() *sup.Problem

func (f portCheck) CheckPorts(context.Context, fsm.Services) *sup.Problem { return f() }
