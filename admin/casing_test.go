package admin

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/danielgtaylor/huma/v2"
	"github.com/google/go-cmp/cmp"
	sup "github.com/supnode/supnode/supervisor"
)

func TestFieldNamesAreCaseSensitive(t *testing.T) {
	t.Parallel()
	if huma.ValidateStrictCasing {
		t.Fatal("huma.ValidateStrictCasing is set, which changes the other APIs of the program")
	}
	const command = `"command": "/bin/sh"`
	for child, want := range map[string][]string{
		`{"id": "w", ` + command + `, "env": {"PATH": "/bin", "Command": "x", "Ä": "1"}}`: nil,

		`{"id": "w", ` + command + `, "env": {"PATH": []}}`:             {"children[0].env.PATH"},
		`{"id": "w", ` + command + `, "Restart": 7}`:                    {"children[0].Restart"},
		`{"id": "w", ` + command + `, "bacKoff": {}}`:                   {"children[0].bacKoff"},
		`{"id": "w", ` + command + `, "bac\u212aoff": {}}`:              {"children[0].bac\u212aoff"}, // the Kelvin sign folds to k
		`{"id": "w", ` + command + `, "ready": {"TCP": "localhost:1"}}`: {"children[0].ready.TCP"},
		`{"id": "w", ` + command + `, "selector": {"Node": "n1"}}`:      {"children[0].selector"},
	} {
		w := newTestAPI(t).ask(http.MethodPost, "/v1/supervisors", `{"name": "pool", "children": [`+child+`]}`)
		var problem sup.Problem
		if err := json.Unmarshal(w.Body.Bytes(), &problem); err != nil && want != nil {
			t.Fatal(err)
		}
		var got []string
		for _, e := range problem.Errors {
			got = append(got, e.Location)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the errors of %s (-want +got):\n%s\n%s", child, diff, w.Body)
		}
	}
}

// markCasedKeys relies on this.
func TestAllFieldNamesAreLowercaseASCII(t *testing.T) {
	t.Parallel()
	var check func(at string, s *huma.Schema)
	check = func(at string, s *huma.Schema) {
		if s == nil {
			return
		}
		for name, field := range s.Properties {
			if !isLowercaseASCII(name) {
				t.Errorf("%s has the field %q, which no request could set", at, name)
			}
			check(at+"."+name, field)
		}
		for _, alternative := range s.OneOf {
			check(at, alternative)
		}
		check(at, s.Items)
	}
	for name, s := range newTestAPI(t).api.huma.OpenAPI().Components.Schemas.Map() {
		check(name, s)
	}
}
