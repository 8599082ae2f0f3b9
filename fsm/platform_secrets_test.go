package fsm

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	sup "github.com/supnode/supnode/supervisor"
)

func putSecret(name, value, keyID string) Command {
	return Command{PutSecret: &PutSecret{Name: name, Value: []byte(value), KeyID: keyID}}
}

func withSecret(id sup.ChildID, name string) sup.ChildSpec {
	c := child(id, sup.Permanent)
	c.Secrets = map[string]string{"PASSWORD": name}
	return c
}

// wantCode completes a request and checks the code of its problem, which is empty on success.
func (w *world) wantCode(want sup.Code, c Command) {
	w.t.Helper()
	key := w.ask(c)
	w.settle()
	switch o, _, _ := w.s.Outcome(key); {
	case o == nil:
		w.t.Fatalf("%s has no outcome, want one with the code %q", compact(c), want)
	case o.Problem == nil && want != "" || o.Problem != nil && o.Problem.Code != want:
		w.t.Fatalf("%s: got the problem %+v, want the code %q", compact(c), o.Problem, want)
	}
}

func TestRevertUndoesOnePut(t *testing.T) {
	w, revert := newWorld(t), Command{RevertSecret: &RevertSecret{Name: "db"}}
	want := func(value string, version uint64) {
		t.Helper()
		w.reboot()
		if got := w.s.Secret("db").Current; string(got.Value) != value || got.Number != version {
			t.Fatalf("got %q in version %d, want %q in version %d", string(got.Value), got.Number, value, version)
		}
	}
	w.wantCode(sup.CodeSecretNotFound, revert)
	w.wantCode("", putSecret("db", "one", ""))
	w.wantCode("", putSecret("db", "two", ""))
	want("two", 2)
	w.wantCode("", revert)
	w.wantCode(sup.CodeConflict, revert)
	want("one", 1)

	w.wantCode("", putSecret("db", "ciphertext", "k1"))
	want("ciphertext", 3)
	if w.s.Secret("db").Previous != nil || !slices.Equal(w.s.SecretKeys(), []string{"k1"}) {
		t.Error("an encrypted put kept the plain value or did not record its key")
	}
	if salvaged, _, err := w.s.salvage(); err != nil || salvaged.Secret("db") == nil {
		t.Errorf("salvage lost the secret: %v", err)
	}
}

func TestSpecsNameOnlyExistingSecrets(t *testing.T) {
	w, remove := newWorld(t), Command{DeleteSecret: &DeleteSecret{Name: "db"}}
	w.register("n1")
	user := withSecret("web", "db")
	apply := func(children ...sup.ChildSpec) Command {
		return Command{ApplyManifest: &ApplyManifest{Spec: spec("app", children...)}}
	}
	w.wantCode(sup.CodeSecretNotFound, apply(user))
	w.wantCode("", apply(child("other", sup.Permanent)))
	w.wantCode(sup.CodeSecretNotFound, Command{StartChild: &StartChild{Supervisor: "app", Spec: &user}})
	if _, p := w.s.Changes(new(spec("app", user))); p == nil || p.Code != sup.CodeSecretNotFound {
		t.Errorf("the dry run returned %v", p)
	}

	w.wantCode("", putSecret("db", "one", ""))
	w.wantCode("", apply(user))
	w.wantCode(sup.CodeConflict, remove)
	w.wantCode("", Command{StopSupervisor: &StopSupervisor{Name: "app"}})
	w.wantCode("", remove)
	w.wantCode(sup.CodeSecretNotFound, Command{ResumeSupervisor: &ResumeSupervisor{Name: "app"}})
	w.wantCode(sup.CodeSecretNotFound, Command{Rollback: &Rollback{Name: "app", Revision: 2}})

	// A set without replicas and a queued request are users too.
	w.wantCode("", putSecret("db", "one", ""))
	empty := user
	empty.Count, empty.Args = new(0), sup.Args(sup.ExecArgs{Command: "true"})
	m, _ := sup.Spec{Name: "app", Children: []sup.ChildSpec{empty}}.Prepared()
	w.wantCode("", Command{ApplyManifest: &ApplyManifest{Spec: m}})
	w.wantCode(sup.CodeConflict, remove)
	w.wantCode("", apply())
	w.ask(apply(child("slow", sup.Permanent)))
	w.ask(apply(user))
	w.wantCode(sup.CodeConflict, remove)
}

func TestRestartOfSecretUsers(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	w.wantCode("", putSecret("db", "one", ""))
	w.wantCode("", putSecret("api", "one", ""))
	sub := func(id sup.ChildID, children ...sup.ChildSpec) sup.ChildSpec {
		return sup.ChildSpec{ID: id, Supervisor: &sup.Spec{Children: children}}
	}
	w.wantCode("", Command{ApplyManifest: &ApplyManifest{Spec: spec("app", withSecret("a", "db"), withSecret("b", "api"),
		sub("in", withSecret("c", "db"), child("d", sup.Permanent)), sub("out", child("e", sup.Permanent)))}})
	before := w.s.Index()
	w.wantCode(sup.CodeSecretNotFound, Command{RollingRestart: &RollingRestart{Supervisor: "app", Secret: "typo"}})
	w.wantCode("", Command{RollingRestart: &RollingRestart{Supervisor: "app", Secret: "db"}})

	var restarted []string
	for c := range w.s.On("n1") {
		if c.Inc.Index > before {
			restarted = append(restarted, c.Key.String())
		}
	}
	slices.Sort(restarted)
	info, _ := w.s.SecretInfo("db")
	want := []string{"app/a", "app/in/c"}
	switch r := w.s.Supervisor("app").Rollout; {
	case !slices.Equal(restarted, want):
		t.Errorf("restarted %v, want %v", restarted, want)
	case r.Total != 2 || r.Done != 2:
		t.Errorf("the rollout has done %d of %d children, want 2 of 2", r.Done, r.Total)
	}
	if !slices.Equal(info.Users, want) || !slices.Equal(info.Supervisors, []sup.Name{"app"}) {
		t.Errorf("got %+v, want the users %v", info, want)
	}
	if page, more := w.s.SecretInfos("", 1); page[0].Name != "api" || !more {
		t.Errorf("the first page is %+v, more: %t", page, more)
	}
}

func TestSecretQuotas(t *testing.T) {
	s, value := newWorld(t).s, bytes.Repeat([]byte("x"), sup.MaxSecret)
	put := func(i int, value []byte) *sup.Problem {
		return s.begin().putSecret(&PutSecret{Name: fmt.Sprint("s", i), Value: value}).Problem
	}
	for i := range maxSecretBytes / sup.MaxSecret {
		if p := put(i, value); p != nil {
			t.Fatalf("putting secret %d within the size limit was refused: %v", i, p)
		}
	}
	switch p := put(0, value); {
	case p == nil || p.Bound != maxSecretBytes:
		t.Errorf("a put beyond the size limit: got %+v, want a problem with the bound %d", p, maxSecretBytes)
	case s.Secret("s0").Puts != 1:
		t.Errorf("s0 has %d puts after a refused one, want 1", s.Secret("s0").Puts)
	}
	for i := s.secrets.Len(); i < maxSecrets; i++ {
		put(i, nil)
	}
	if p := put(maxSecrets, nil); p == nil || p.Bound != maxSecrets {
		t.Errorf("beyond the count limit: %v", p)
	}
}

func TestPrintedCommandHidesTheSecret(t *testing.T) {
	put := putSecret("db", "hunter2", "").PutSecret
	encoded, _ := json.Marshal(put)
	for _, text := range []string{fmt.Sprintf("%v", put), fmt.Sprintf("%#v", put), fmt.Sprintf("%s", put.Value), string(encoded)} {
		if !strings.Contains(text, "[redacted]") {
			t.Errorf("printed %s", text)
		}
	}
}

func TestRekeyDoesNotUndoAChange(t *testing.T) {
	put := Command{PutSecret: &PutSecret{Name: "db", Value: []byte("plain")}}
	for name, changes := range map[string][]Command{
		"none": nil, "put": {put}, "revert": {{RevertSecret: &RevertSecret{Name: "db"}}},
		"recreation": {{DeleteSecret: &DeleteSecret{Name: "db"}}, put, put},
	} {
		w := newWorld(t)
		w.wantCode("", put)
		w.wantCode("", put)
		next := *w.s.Secret("db")
		next.Current.KeyID = "k2"
		w.commit(w.entryAfter(1e9))
		want := sup.Code("")
		for _, c := range changes {
			w.wantCode("", c)
			want = sup.CodeConflict
		}
		w.wantCode(want, Command{RekeySecret: &RekeySecret{Name: "db", Next: &next}})
		if rekeyed := w.s.Secret("db").Current.KeyID == "k2"; rekeyed != (want == "") {
			t.Errorf("%s: rekeyed is %t", name, rekeyed)
		}
	}
}

func TestGeneratedSecrets(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	generate := func() string {
		c := putSecret(w.s.NextSecret("app"), "A=1", "")
		c.PutSecret.Owner = "app"
		w.wantCode("", c)
		w.wantCode(sup.CodeConflict, c)
		return c.PutSecret.Name
	}
	manifest := func(name string) sup.Spec {
		return spec("app", withSecret("web", name))
	}
	earlier, current, unused := generate(), generate(), generate()
	w.wantCode("", putSecret("manual", "x", ""))
	w.wantCode("", Command{ApplyManifest: &ApplyManifest{Spec: manifest(earlier)}})
	w.wantCode("", Command{ApplyManifest: &ApplyManifest{Spec: manifest(current)}})
	w.reboot()
	w.wantCode(sup.CodeConflict, putSecret(current, "A=2", ""))

	w.wantCode("", putSecret("last", "x", ""))
	w.wantCode("", Command{DeleteSecret: &DeleteSecret{Name: "manual"}}) // leaves a hole in the map
	created := w.s.Secret(unused).UpdatedAt
	if got := w.s.Capture().UnusedSecrets(created + 1e12); !slices.Equal(got, []string{unused}) {
		t.Errorf("the unused secrets are %v, want %s", got, unused)
	}
	if got := w.s.Capture().UnusedSecrets(created); got != nil {
		t.Errorf("%v would be deleted too early", got)
	}

	pending := manifest(PendingSecret("app"))
	if changes, p := w.s.Changes(&pending); p != nil || len(changes) != 1 {
		t.Errorf("the preview of a pending secret gives %v, %v", changes, p)
	}
	w.wantCode(sup.CodeSecretNotFound, Command{ApplyManifest: &ApplyManifest{Spec: pending}})
}
