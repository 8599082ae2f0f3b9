package fsm

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/supnode/supnode/internal/format"
	sup "github.com/supnode/supnode/supervisor"
)

const dbCommand = `"id": "db", "command": "/bin/db", "volumes": ["data"]`

func applyJSON(w *world, manifest string) *Outcome {
	w.t.Helper()
	var m sup.Spec
	if err := json.Unmarshal([]byte(manifest), &m); err != nil {
		w.t.Fatal(err)
	}
	m.Name = "shop"
	m, wrong := m.WithDefaults().Prepared() // a request gets its defaults more than once
	if wrong != nil {
		w.t.Fatalf("the manifest is invalid: %v", wrong)
	}
	request := w.ask(Command{ApplyManifest: &ApplyManifest{Spec: m}})
	w.settle()
	o, _, _ := w.s.Outcome(request)
	if o == nil || o.Problem != nil {
		w.t.Fatalf("the apply ended with %+v", o)
	}
	return o
}

// dbSettings returns the timeouts of the only child with a volume, and whether it would keep running.
func dbSettings(w *world) string {
	c := w.s.Child(w.s.VolumeUsers("shop")[0].Key)
	return fmt.Sprint(c.ShutdownTimeout().Std(), c.InitTimeout().Std(), c.SurvivesDisconnect())
}

func TestVolumeDefaults(t *testing.T) {
	for _, c := range []struct{ manifest, want string }{
		{`{"children": [{%s}]}`, "1m0s 1h0m0s true"},
		{`{"children": [{%s, "ready": {"after": "40s"}}]}`, "1m0s 1h0m0s true"},
		{`{"children": [{%s, "shutdown_timeout": "5s"}]}`, "5s 1h0m0s true"},
		{`{"children": [{%s, "shutdown_timeout": "7s", "init_timeout": "30s"}]}`, "7s 30s true"},
		{`{"children": [{%s, "on_disconnect": "stop"}]}`, "1m0s 1h0m0s false"},
		{`{"children": [{%s, "schedule": {"cron": "@daily"}}]}`, "1m0s 1h0m0s false"},
		{`{"strategy": "rest_for_one", "children": [{%s}]}`, "1m0s 1h0m0s false"},
		{`{"children": [{"id": "sub", "supervisor": {"children": [{%s}]}}]}`, "1m0s 1h0m0s false"},
	} {
		w := newWorld(t)
		w.register("n1")
		applyJSON(w, fmt.Sprintf(c.manifest, dbCommand))
		if got := dbSettings(w); got != c.want {
			t.Errorf("%s: got %s, want %s", c.manifest, got, c.want)
		}
		stored, _ := w.s.Export("shop", 0)
		exported, _ := json.Marshal(stored.WithoutVolumeDefaults())
		if o := applyJSON(w, string(exported)); len(o.Changes) > 0 {
			t.Errorf("%s: its export changes %+v", c.manifest, o.Changes)
		}
	}
}

func TestVolumeDefaultsBeginWithoutRestart(t *testing.T) {
	const explicit = dbCommand + `, "shutdown_timeout": "5s", "on_disconnect": "stop"`
	for _, c := range []struct{ manifest, applied, restarted string }{
		{`{"children": [{` + dbCommand + `}]}`, "1m0s 1h0m0s false", "1m0s 1h0m0s true"},
		{`{"children": [{` + explicit + `}]}`, "5s 1h0m0s false", "5s 1h0m0s false"},
		{`{"strategy": "one_for_all", "children": [{` + explicit + `}]}`, "5s 1h0m0s false", "5s 1h0m0s false"},
		{`{"strategy": "one_for_all", "children": [{"id": "sub", "supervisor": {"children": [{` + explicit + `}]}}]}`,
			"1m0s 1h0m0s false", "1m0s 1h0m0s false"},
	} {
		w := newWorldOf(t, 5)
		w.register("n1")
		applyJSON(w, c.manifest)
		k := w.s.VolumeUsers("shop")[0].Key
		inc := w.s.Child(k).Inc
		check := func(when, want string) {
			t.Helper()
			if got := dbSettings(w); got != want || w.s.Child(k).Inc != inc {
				t.Errorf("%s %s: got %s in incarnation %s, want %s in %s", c.manifest, when, got, w.s.Child(k).Inc, want, inc)
			}
		}
		check("in version 5", "5s 30s false")
		w.ask(Command{Upgrade: &Upgrade{Version: format.Version}})
		check("after the upgrade", "1m0s 1h0m0s false") // its node would still kill it
		applyJSON(w, c.manifest)
		check("after an apply", c.applied)
		w.ask(Command{RestartChild: &RestartChild{Key: k}})
		w.settle()
		inc = w.s.Child(k).Inc
		check("after a restart", c.restarted)
	}
}

func TestSlotIsKeptAsItsIncarnationWasStarted(t *testing.T) {
	w := newWorld(t)
	w.register("n1")
	applyJSON(w, `{"children": [{`+dbCommand+`}]}`)
	o := applyJSON(w, `{"children": [{`+dbCommand+`, "on_disconnect": "stop"}]}`)
	if len(o.Changes) != 1 || o.Changes[0].Action != sup.ChangeSet || string(o.Changes[0].To) != `"stop"` {
		t.Errorf(`changing on_disconnect made the changes %+v, want one that sets it to "stop"`, o.Changes)
	}
	w.apply(Command{NodeDown: &NodeDown{Node: "n1", Session: w.s.Node("n1").Session}})
	if !w.s.Child(key("shop", "db")).Disconnected() {
		t.Error("the slot of a command that still runs was freed")
	}
}

func TestRequestsReportKills(t *testing.T) {
	db := key("shop/sub", "db")
	tree := func(command string) sup.Spec {
		c := sup.ChildSpec{ID: "db", Behavior: sup.ExecBehavior, Args: sup.Args(sup.ExecArgs{Command: command})}
		return spec("shop", sup.ChildSpec{ID: "sub", Supervisor: &sup.Spec{Children: []sup.ChildSpec{c}}})
	}
	for name, cmd := range map[string]Command{
		"stop":            {StopChild: &StopChild{Key: db}},
		"stop now":        {StopChild: &StopChild{Key: db, Now: true}},
		"restart":         {RestartChild: &RestartChild{Key: db}},
		"terminate":       {TerminateChild: &TerminateChild{Key: db}},
		"restart parent":  {RestartChild: &RestartChild{Key: key("shop", "sub")}},
		"rolling restart": {RollingRestart: &RollingRestart{Supervisor: "shop"}},
		"stop supervisor": {StopSupervisor: &StopSupervisor{Name: "shop"}},
		"apply":           {ApplyManifest: &ApplyManifest{Spec: tree("/bin/v2")}},
	} {
		w := newWorld(t)
		w.register("n1")
		w.ask(Command{StartSupervisor: &StartSupervisor{Spec: tree("/bin/v1")}})
		w.settle()
		request := w.ask(cmd)
		w.report(db, ReportEnded, sup.ExitKilled, "did not stop within 5s")
		w.reboot()
		w.settle()
		want := []Kill{{db, "did not stop within 5s"}}
		if name == "stop now" {
			want = nil
		}
		if o, _, _ := w.s.Outcome(request); o == nil || !slices.Equal(o.Kills, want) {
			t.Errorf("%s: the outcome is %+v", name, o)
		}
	}
}
