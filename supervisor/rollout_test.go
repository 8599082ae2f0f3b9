package supervisor

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

func prepare(t *testing.T, children string) Spec {
	t.Helper()
	s, wrong := parse(t, `{"children": [`+children+`]}`).Prepared()
	if wrong != nil {
		t.Fatalf("the children %s are invalid: %v", children, wrong)
	}
	return s
}

func TestFlatCommandHasEveryExecField(t *testing.T) {
	for f := range reflect.TypeFor[ExecArgs]().Fields() {
		if flat, ok := reflect.TypeFor[ChildSpec]().FieldByName(f.Name); !ok || jsonName(flat) != jsonName(f) {
			t.Errorf("FlatCommand lacks %s", f.Name)
		}
	}
}

func TestSpellingCausesNoRestart(t *testing.T) {
	const old = `{"id": "w.1", "behavior": "exec", "args": [{"command": "/x", "args": ["-n"]}, "5"]}`
	for _, next := range []string{
		`{"id": "w", "count": 1, "command": "/x", "args": ["-n", 5]}`,
		`{"id": "w.1", "command": "/x", "args": ["-n", "5"], "env": {}, "dir": "/", "stop_signal": "SIGTERM", "update": {}}`,
	} {
		tree := func(child string) Spec {
			return prepare(t, child+`, {"id": "s", "supervisor": {"children": [`+child+`]}}`)
		}
		if changes := tree(old).Diff(tree(next)); len(changes) > 0 {
			t.Errorf("respelling %s as %s made the changes %+v, want none", old, next, changes)
		}
	}
}

func TestPortExpansion(t *testing.T) {
	const command = `"command": "/x", "args": ["-p${PORT}", "$PORT"], "env": {"A": "${PORT}"}`
	s := prepare(t, `{"id": "w", "count": 2, "port": 80, "ready": {"tcp": "h:${PORT}"}, `+command+`}, {"id": "plain", `+command+`}`)
	for i, want := range map[int]string{
		1: `{"args":["-p81","$PORT"],"command":"/x","env":{"A":"81","PORT":"81"},"ready":{"tcp":"h:81"}}`,
		2: `{"command":"/x","env":{"A":"${PORT}"},"args":["-p${PORT}","$PORT"]}`,
	} {
		if got := string(s.Children[i].SpawnArgs()[0]); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRolloutFieldsRefused(t *testing.T) {
	for fields, location := range map[string]string{
		`"behavior": "exec"`:                         "command",
		`"dir": "relative"`:                          "dir",
		`"args": [{}]`:                               "args[0]",
		`"ready": {"exit": true}`:                    "restart",
		`"after": ["b"]`:                             "after[0]",
		`"after": ["a"]`:                             "after[0]",
		`"after": ["later"]`:                         "after[0]",
		`"update": {"max_parallel": 0}`:              "update.max_parallel",
		`"update": {"min_healthy_time": "infinity"}`: "update.min_healthy_time",
		`"port": 79, "count": 2`:                     "port",
		`"port": 65535, "count": 2`:                  "port",
		`"port": 90, "env": {"PORT": 1}`:             "port",
	} {
		_, wrong := parse(t, `{"children": [{"id": "a", "command": "/x", "port": 80, "restart": "temporary"},
			{"id": "b", "command": "/x", `+fields+`}, {"id": "later", "command": "/x"}]}`).Prepared()
		if len(wrong) != 1 || wrong[0].Location != "children[1]."+location {
			t.Errorf("%s: got %v, want one error at %s", fields, wrong, location)
		}
	}
	_, wrong := parse(t, `{"strategy": "one_for_all", "children": [{"id": "a", "command": "/x", "update": {"max_parallel": 1}}]}`).Prepared()
	if len(wrong) != 1 || !strings.Contains(wrong[0].Message, "one_for_one") {
		t.Errorf("update in a group: %v", wrong)
	}
}

func TestFieldChanges(t *testing.T) {
	s := prepare(t, `{"id": "a", "command": "/v1", "env": {"A": "1", "B": "2"}}, {"id": "b", "command": "/v2", "env": {"A": "1"}}`)
	const want = `[{"field":"command","from":"/v1","to":"/v2"},{"field":"env.B","from":"2"}]`
	if got := string(inJSON(s.Children[0].FieldChanges(s.Children[1]))); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A prepared manifest stays valid, and collapses to the manifest that it came from.
func FuzzCollapsed(f *testing.F) {
	f.Add(`{"children": [{"id": "none", "count": 0, "command": "/x"},
		{"id": "w", "count": 3, "port": 80, "after": ["none"], "command": "/x", "args": ["${PORT}"]},
		{"id": "s", "count": 2, "after": ["w"], "supervisor": {"children": [{"id": "c", "count": 2, "behavior": "b"}]}}]}`)
	f.Fuzz(func(t *testing.T, manifest string) {
		var s Spec
		if json.Unmarshal([]byte(manifest), &s) != nil {
			return
		}
		prepared, wrong := s.Prepared()
		if wrong != nil {
			return
		}
		if prepared, wrong = prepared.Prepared(); wrong != nil {
			t.Fatalf("preparing a prepared manifest returned the errors %v, want none", wrong)
		}
		collapsed, err := prepared.Collapsed()
		if got, want := inJSON(collapsed), inJSON(s.WithDefaults()); err != nil || string(got) != string(want) {
			t.Fatalf("got %s, %v; want %s", got, err, want)
		}
	})
}
