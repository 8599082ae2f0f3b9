package admin

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/google/go-cmp/cmp"
	sup "github.com/supnode/supnode/supervisor"
)

// All errors in a manifest are reported together, from both the schema and the validation rules.
func TestAllManifestErrorsAreReported(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	for _, c := range []struct {
		path, body string
		want       []sup.FieldError
	}{
		{"/v1/supervisors", `{"name": "pool", "strategy": "one", "restart_intensity": {"max_restarts": "3", "exceeded": "wait"}, "children": [
			{"id": "a", "behavior": "exec", "command": "/bin/true"}, {"id": "b", "behavior": "exec", "args": "x"}, {"id": "c/", "behavior": "exec", "args": [{"command": "x", "dir": "y"}]}]}`, []sup.FieldError{
			{Location: "children[0].command", Message: "command cannot be combined with behavior; omit behavior and write command, args and the other command fields on the child"},
			{Location: "children[1].args", Message: "expected array, such as [--port, 8080]"},
			{Location: "children[2].args[0].dir", Message: `"y" is a relative path; use an absolute path`},
			{Location: "children[2].id", Message: `"c/" is not a child id; use 1 to 128 letters, digits, _, - or ., not beginning with a dot`},
			{Location: "restart_intensity.max_restarts", Message: "expected a number; write 3, without quotes or leading zeros"},
			{Location: "strategy", Message: `expected value to be one of "one_for_one, one_for_all, rest_for_one, simple_one_for_one"`},
		}},
		{"/v1/supervisors", `{"name": "pool", "strategy": "one-for-one", "children": [{"id": 7, "behavior": "exec", "restart": "always",
			"args": [{"command": ["/bin/sleep", "60"], "args": "60", "env": ["A=b"]}]}]}`, []sup.FieldError{
			{Location: "children[0].args[0].args", Message: "must be a list of strings, such as [a, b]"},
			{Location: "children[0].args[0].command", Message: "must be a string; put the program's arguments in args"},
			{Location: "children[0].args[0].env", Message: "must be an object of strings, such as {NAME: value}"},
			{Location: "children[0].id", Message: "expected a string; put 7 in quotes"},
			{Location: "children[0].restart", Message: `expected value to be one of "permanent, transient, temporary"; the equivalent of always is permanent`},
			{Location: "strategy", Message: `expected value to be one of "one_for_one, one_for_all, rest_for_one, simple_one_for_one"; did you mean one_for_one?`},
		}},
		{"/v1/supervisors/pool/children", `{"id": "a/", "behavior": "exec", "args": [{"command": "/bin/true"}], "user": "app"}`, []sup.FieldError{
			{Location: "id", Message: `"a/" is not a child id; use 1 to 128 letters, digits, _, - or ., not beginning with a dot`},
			{Location: "user", Message: "user cannot be combined with behavior; omit behavior and write command, args and the other command fields on the child"},
		}},
	} {
		var p sup.Problem
		w := f.ask(http.MethodPost, c.path, c.body)
		if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil || w.Code != http.StatusBadRequest {
			t.Fatalf("%d %s", w.Code, w.Body)
		}
		if d := cmp.Diff(c.want, p.Errors); d != "" {
			t.Errorf("%s: %s", c.path, d)
		}
	}
}
