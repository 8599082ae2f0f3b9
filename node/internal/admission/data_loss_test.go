package admission

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/manifest/warning"
	"github.com/supnode/supnode/node/internal/platform/images"
	sup "github.com/supnode/supnode/supervisor"
)

// workerOf parses "ID IMAGE MOUNT,… ARG…". An IMAGE that begins with a slash is a command, and an ARG of
// the form NAME:=VALUE is a variable.
func workerOf(line string) sup.ChildSpec {
	words := strings.Fields(line)
	a := sup.ExecArgs{Image: sup.Image(words[1]), Network: sup.NetworkPrivate}
	if words[1][0] == '/' {
		a = sup.ExecArgs{Command: words[1]}
	}
	if words[2] != "-" {
		a.Volumes = strings.Split(words[2], ",")
	}
	for _, word := range words[3:] {
		if name, value, ok := strings.Cut(word, ":="); ok {
			a.Env = map[string]string{name: value}
		} else {
			a.Args = append(a.Args, word)
		}
	}
	return sup.ChildSpec{ID: sup.ChildID(words[0]), Behavior: sup.ExecBehavior, Args: sup.Args(a)}
}

func applyLines(lines string) fsm.Command {
	var children []sup.ChildSpec
	for line := range strings.SplitSeq(lines, ";") {
		children = append(children, workerOf(line))
	}
	return apply(shop(children...))
}

// verdict returns the refusal of a request, or else its warnings about volumes.
func (w *world) verdict(cmd fsm.Command, mode Mode) string {
	cmd.Request = &fsm.Request{Key: "key"}
	r := w.checker().Admit(w.t.Context(), cmd, mode)
	if r.Problem != nil {
		return "refused: " + r.Problem.Detail
	}
	for _, found := range r.Warnings {
		if found.Kind == warning.NewVolume && !strings.Contains(found.Message, "is new") {
			return "warned: " + found.Message
		}
	}
	return ""
}

func TestGuardData(t *testing.T) {
	const db = "db postgres a:/data"
	// The volumes a and b have data.
	for _, c := range []struct{ now, next, running, stopped string }{
		{db, db + " -c x=1", "", ""},
		{db, db + ",/etc/pg.conf:/data/pg.conf,new:/logs", "", ""},
		{db, "db postgres new:/data", "refused: shop/db would get the new volume shop/new in place of a", "refused"},
		{db, "pg postgres new:/data", "refused: shop/pg would get the new volume shop/new in place of a", "refused"},
		{db, db + ",new:/data/base", "refused: shop/db would get the new volume shop/new in place of a directory of a", "refused"},
		{db, "db postgres b:/data", "refused: shop/db would get volume shop/b in place of a", "warned"},
		{db, "db postgres /srv:/data", "refused: shop/db would get /srv in place of volume a", "warned"},
		{db, "db app a:/other", "refused: shop/db would get volume a at /other", "warned"},
		{db, "db app -", "refused: shop/db would no longer have volume a", "warned"},
		{db + ",b:/logs", "db postgres b:/data,a:/logs", "refused: shop/db would get volume shop/b in place of a", "warned"},
		{db, "db /bin/postgres a", "", ""},
		{db, "web nginx -", "", ""},
		{"db /bin/db a", "db /bin/db b", "refused: shop/db would get volume shop/b in place of a", "warned"},
		{"db /bin/db a", "db /bin/db a,new", "", ""},
		{"db postgres /srv:/data", "db postgres new:/data", "refused: shop/db would get the new volume shop/new in place of /srv", "refused"},
		{"db nginx /v1:/www", "db nginx /v2:/www", "", ""},
		{"db nginx a:/www:ro", "db nginx -", "", ""},

		{db, db + "; copy postgres a:/data", "refused: shop/db and shop/copy would run the same program on volume a", "refused"},
		{db, db + "; copy postgres:18 a:/data -c fsync=off DB:=reports", "refused", "refused"},
		{"db /bin/redis a --dir ${VOLUME:a}", "db /bin/redis a --dir ${VOLUME:a}; copy /bin/redis a --dir ${VOLUME:a} --port 6380", "refused", "refused"},
		{"db /bin/sleep a", "db /bin/sleep a; copy /bin/sleep a", "", ""},
		{db, db + "; copy postgres b:/data", "", ""},
		{db, db + "; copy postgres a:/data:ro", "", ""},
		{db, db + "; dump postgres a:/data pg_dump", "", ""},
		{db, db + "; x postgres a:/data sh -c x; y postgres a:/data sh -c y", "", ""},
		{"db app a:/media", "db app a:/media; queue app a:/media ROLE:=queue", "warned: shop/db and shop/queue", "warned"},
		{db + "; copy postgres a:/data", db + " -c x=1; copy postgres a:/data", "", ""},
		{"db build1 a:/media; copy build1 a:/media", "db build2 a:/media; copy build2 a:/media", "", ""},
		{"db build1 a:/media; copy other a:/media", "db build2 a:/media; copy build2 a:/media", "refused", "refused"},
	} {
		w := newWorld(t)
		w.do(bind("a", "n1"), bind("b", "n1"))
		w.do(applyLines(c.now))
		check := func(want string) {
			t.Helper()
			next := applyLines(c.next)
			for _, mode := range []Mode{Submit, DryRun} {
				if got := w.verdict(next, mode); !strings.HasPrefix(got, want) || want == "" && got != "" {
					t.Errorf("%s to %s: got %q, want %q", c.now, c.next, got, want)
				}
			}
			next.ApplyManifest.AllowDataLoss = true
			if got := w.verdict(next, Submit); want != "" && !strings.HasPrefix(got, "warned") {
				t.Errorf("%s to %s with the override: got %q", c.now, c.next, got)
			}
		}
		check(c.running)
		w.do(fsm.Command{StopChild: &fsm.StopChild{Key: sup.Key{Supervisor: "shop", Child: "db"}}})
		check(c.stopped)
	}
}

func TestGuardSeesWhatAFailedApplyHasChanged(t *testing.T) {
	w := newWorld(t)
	w.do(bind("a", "n1"), bind("b", "n1"))
	w.do(applyLines("db /bin/db a"))
	next := applyLines("db /bin/db b; web /bin/web -")
	next.ApplyManifest.Spec.Children[1].After = []sup.ChildID{"db"}
	w.failing = "web"
	w.do(next)
	if db := w.state.Child(sup.Key{Supervisor: "shop", Child: "db"}); db.Spec.Mounts()[0].Volume != "b" || len(w.state.LastManifest("shop").Children) != 1 {
		t.Fatalf("the apply did not fail halfway: db has %v", db.Spec.Mounts())
	}
	rollback := fsm.Command{Rollback: &fsm.Rollback{Name: "shop", Revision: 1}}
	for _, cmd := range []fsm.Command{rollback, applyLines("db /bin/db a")} {
		if got := w.verdict(cmd, Submit); !strings.HasPrefix(got, "refused: shop/db would get volume shop/a in place of b") {
			t.Errorf("going back: got %q", got)
		}
	}
	if got := w.verdict(next, Submit); got != "" {
		t.Errorf("trying again: got %q", got)
	}
	rollback.Rollback.AllowDataLoss = true
	if got := w.verdict(rollback, Submit); !strings.HasPrefix(got, "warned") {
		t.Errorf("with the override: got %q", got)
	}
}

func TestAddedChildIsNoSecondCopy(t *testing.T) {
	w := newWorld(t)
	w.do(applyLines("db postgres a:/data"))
	add := fsm.Command{StartChild: &fsm.StartChild{Supervisor: "shop", Spec: new(workerOf("once postgres a:/data").WithDefaults())}}
	if got := w.verdict(add, Submit); !strings.HasPrefix(got, "refused: shop/db and shop/once") {
		t.Errorf("beside the running database: got %q", got)
	}
	w.do(fsm.Command{StopChild: &fsm.StopChild{Key: sup.Key{Supervisor: "shop", Child: "db"}}})
	if got := w.verdict(add, Submit); got != "" {
		t.Errorf("beside the stopped database: got %q", got)
	}
	restart := fsm.Command{RestartChild: &fsm.RestartChild{Key: sup.Key{Supervisor: "shop", Child: "db"}}}
	if got := w.verdict(restart, Submit); got != "" {
		t.Errorf("starting the database alone: got %q", got)
	}
	w.do(add)
	for _, cmd := range []fsm.Command{restart, applyLines("db postgres a:/data")} {
		if got := w.verdict(cmd, Submit); !strings.HasPrefix(got, "refused") {
			t.Errorf("starting the database beside its copy: got %q", got)
		}
	}
}

func TestCopiesThatWereAllowedCanRestart(t *testing.T) {
	w, db := newWorld(t), sup.Key{Supervisor: "shop", Child: "db"}
	w.do(applyLines("db postgres a:/data; copy postgres a:/data"))
	w.do(fsm.Command{StopChild: &fsm.StopChild{Key: db}})
	if got := w.verdict(fsm.Command{RestartChild: &fsm.RestartChild{Key: db}}, Submit); got != "" {
		t.Errorf("got %q", got)
	}
}

func TestDefaultProgramOfImageIsRecognized(t *testing.T) {
	for _, c := range []struct {
		running, added string
		refused        bool
	}{
		{"db postgres a:/data", "postgres", true},
		{"db postgres a:/data", "/usr/bin/postgres -p 5433", true},
		{"db postgres a:/data", "entrypoint.sh postgres", true},
		{"db postgres a:/data -c fsync=on", "postgres --single", true},
		{"db postgres a:/data", "psql", false},
		{"db python a:/data", "python app.py", true},
		{"db python a:/data", "python", false},
	} {
		w, spec, words := newWorld(t), workerOf(c.running), strings.Fields(c.added)
		w.do(applyLines(c.running))
		a := worker{spec: &spec}.command()
		a.Command, a.Args = words[0], words[1:]
		spec.ID, spec.Restart, spec.Args = "once", sup.Temporary, sup.Args(a)
		got := w.verdict(fsm.Command{StartChild: &fsm.StartChild{Supervisor: "shop", Spec: new(spec.WithDefaults())}}, Submit)
		if strings.HasPrefix(got, "refused") != c.refused {
			t.Errorf("%s beside %s: got %q", c.added, c.running, got)
		}
	}
}

func TestOneOffCommandsMayRunSideBySide(t *testing.T) {
	w := newWorld(t)
	w.do(applyLines("db postgres a:/data"))
	oneOff := func(line string) fsm.Command {
		spec := workerOf(line)
		spec.Restart = sup.Temporary
		return fsm.Command{StartChild: &fsm.StartChild{Supervisor: "shop", Spec: new(spec.WithDefaults())}}
	}
	w.do(oneOff("first postgres a:/data psql"))
	if got := w.verdict(oneOff("second postgres a:/data psql"), Submit); !strings.HasPrefix(got, "warned") {
		t.Errorf("a second console: got %q", got)
	}
	if got := w.verdict(oneOff("server postgres a:/data"), Submit); !strings.HasPrefix(got, "refused") {
		t.Errorf("a second server: got %q", got)
	}
}

func TestRefusalNamesNoFlagThatItsCommandLacks(t *testing.T) {
	w := newWorld(t)
	twice := applyLines("db postgres a:/data; copy postgres a:/data")
	if got := w.verdict(twice, Submit); !strings.Contains(got, "--allow-data-loss") {
		t.Errorf("an apply: got %q", got)
	}
	start := fsm.Command{StartSupervisor: &fsm.StartSupervisor{Spec: twice.ApplyManifest.Spec}}
	if got := w.verdict(start, Submit); !strings.HasPrefix(got, "refused") || strings.Contains(got, "--allow-data-loss") {
		t.Errorf("a start: got %q", got)
	}
}

func TestSecretsGiveChildrenDifferentRoles(t *testing.T) {
	server, queue := workerOf("server app a:/media"), workerOf("queue app a:/media")
	queue.Secrets = map[string]string{"QUEUE_URL": "queue"}
	if (programs{}).sameSettings(worker{spec: &server}, worker{spec: &queue}) {
		t.Error("children with different secrets count as copies")
	}
}

func TestFirstDryRunOfComposeProjectMayLackAnonymousVolumes(t *testing.T) {
	w := newWorld(t)
	w.do(bind("db-data", "n1"))
	w.do(applyLines("db postgres db-data:/data"))
	next := applyLines("db postgres -")
	next.ApplyManifest.Spec.Compose = true
	if r := w.checker().Admit(t.Context(), next, DryRun); len(r.Resolved) != 1 || r.Problem == nil {
		t.Errorf("the dry run gets %v and the images %v, want a refusal with the image, from which the converter learns",
			r.Problem, r.Resolved)
	}
	next.ApplyManifest.Spec.Origin = &sup.Origin{Directory: "/shop"} // the converter of release 0.13
	if preview, real := w.verdict(next, DryRun), w.verdict(next, Submit); !strings.HasPrefix(preview, "warned") || !strings.HasPrefix(real, "refused") {
		t.Errorf("the dry run gets %q and the apply %q", preview, real)
	}
}

func TestChildWithVolumeKeepsItsImage(t *testing.T) {
	w := newWorld(t)
	for _, step := range []struct {
		manifest string
		flags    fsm.ApplyManifest
		want     []int // the push whose digest each child gets
	}{
		{manifest: "db app:1 a:/data; web app:1 - web", want: []int{1, 1}},
		{manifest: "db app:1 a:/data; web app:1 - web", want: []int{1, 2}},
		{manifest: "db app:1 a:/data; web app:1 - web", flags: fsm.ApplyManifest{KeepImages: true}, want: []int{1, 2}},
		{manifest: "db app:1 a:/data -v; dump app:1 a:/data dump", want: []int{1, 1}},
		{manifest: "db app:1 a:/data", flags: fsm.ApplyManifest{Pull: true}, want: []int{5}},
		{manifest: "db app:2 a:/data", want: []int{6}},
	} {
		w.pushes++
		step.flags.Spec = applyLines(step.manifest).ApplyManifest.Spec
		r := w.checker().Admit(t.Context(), fsm.Command{ApplyManifest: &step.flags, Request: &fsm.Request{Key: fmt.Sprint(w.pushes)}}, Submit)
		if r.Problem != nil {
			t.Fatal(r.Problem)
		}
		children := r.Command.ApplyManifest.Spec.Children
		if !slices.EqualFunc(children, step.want, func(c sup.ChildSpec, push int) bool {
			return strings.HasSuffix(string(c.Images()[0].Image), fmt.Sprintf(":%064d", push))
		}) {
			t.Errorf("push %d: got %v, want %v", w.pushes, r.Command.ApplyManifest.Spec.Images(), step.want)
		}
		w.do(r.Command)
	}
}

func TestApplyThatOnlyKeepsImagesMentionsPull(t *testing.T) {
	w := newWorld(t)
	w.do(applyLines(fmt.Sprintf("db app:1@sha256:%064d a:/data", 1)))
	for manifest, want := range map[string]bool{"db app:1 a:/data": true, "db app:2 a:/data": false, "db app:1 a:/data; web app:1 -": false} {
		if got := w.checker().Admit(t.Context(), applyLines(manifest), DryRun).Warnings; strings.Contains(fmt.Sprint(got), "--pull to update them") != want {
			t.Errorf("%s: got %v", manifest, got)
		}
	}
}

func TestApplyNamesKeptImagesAndWarnsOfTwoVersions(t *testing.T) {
	w := newWorld(t)
	w.do(applyLines(fmt.Sprintf("db postgres:1@sha256:%064d a:/data", 1)))
	for w.pushes = 1; w.pushes <= 2; w.pushes++ {
		r := w.checker().Admit(t.Context(), applyLines("db postgres:1 a:/data; web postgres:1 -"), DryRun)
		if len(r.Resolved) != w.pushes || fmt.Sprint(r.Resolved[0].KeptFor) != "[db]" {
			t.Errorf("push %d: the images are %v", w.pushes, r.Resolved)
		}
		if warned := strings.Contains(fmt.Sprint(r.Warnings), "postgres:1 will run in two versions"); warned != (w.pushes == 2) {
			t.Errorf("push %d: the warnings are %v", w.pushes, r.Warnings)
		}
	}
}

func TestWebServerOfVersion5FollowsItsTagWithItsSiblings(t *testing.T) {
	manifest := func(digest string) fsm.Command {
		cmd := applyLines(fmt.Sprintf("web app:1%s a:/media; queue app:1%[1]s a:/media queue; db pg:1%[1]s b:/data", digest))
		cmd.ApplyManifest.Spec.Children[0].Route = &sup.Route{Hosts: []string{"shop.test"}, Path: "/", Port: 80, TLS: sup.TLSOff}
		return cmd
	}
	for version, want := range map[int]string{5: "[false false true]", 6: "[true true true]"} {
		w := newWorldOf(t, version)
		w.do(manifest(fmt.Sprintf("@sha256:%064d", 1)))
		w.do(fsm.Command{Upgrade: &fsm.Upgrade{Version: format.Version}})
		kept := func(pin func(*fsm.State, *sup.Spec) *sup.Spec) string {
			var pinned []bool
			for _, c := range pin(w.state, &manifest("").ApplyManifest.Spec).Children {
				pinned = append(pinned, c.Images()[0].Image.Pinned())
			}
			return fmt.Sprint(pinned)
		}
		if usual, all := kept(images.KeepForVolumes), kept(images.AsRecorded); usual != want || all != "[true true true]" {
			t.Errorf("from version %d, an apply keeps %s, and with --keep-images %s", version, usual, all)
		}
	}
}
