package admin

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
)

func TestParseManifest(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	parse := func(status int, source string) map[string]any {
		body, _ := json.Marshal(manifestSource{source})
		return f.must(status, http.MethodPost, "/v1/manifests/parse", string(body))
	}
	const source = "name: pool\nchildren:\n  - id: w\n    behavior: b\n    args: [9007199254740993]\n"
	got := parse(http.StatusOK, source)
	if back := parse(http.StatusOK, got["json"].(string)); got["name"] != "pool" || back["yaml"] != source {
		t.Errorf("round trip: %v, then %v", got, back)
	}
	for source, want := range map[string]string{
		"name: a\nchilden: []\n":                           `line 2, column 1: childen: unknown field`,
		"name: a\nchildren:\n  - {id: a b, command: /x}\n": "line 3, column 10: children[0].id",
		"name: [\n":               "line ",
		"children: []\n":          "name: this field is required",
		"name: a\n---\nname: b\n": "line ",
		"":                        "line 1",
	} {
		if detail := parse(http.StatusBadRequest, source)["detail"].(string); !strings.Contains(detail, want) {
			t.Errorf("%q: got %q, want %q", source, detail, want)
		}
	}
}

func TestPublishedManifestSchema(t *testing.T) {
	t.Parallel()
	text, err := manifestSchema()
	var schema struct{ Definitions map[string]any }
	if err != nil || json.Unmarshal(text, &schema) != nil {
		t.Fatalf("%v: %s", err, text)
	}
	for _, ref := range regexp.MustCompile(`"\$ref":"([^"]+)"`).FindAllStringSubmatch(string(text), -1) {
		if schema.Definitions[strings.TrimPrefix(ref[1], "#/definitions/")] == nil {
			t.Errorf("dangling reference %s", ref[1])
		}
	}
	var out strings.Builder
	writeBody(&out, json.RawMessage(text))
	expect.File(t, "../docs/manifest.schema.json", out.String())
}

func TestCompactExportReturnsWhatWasWritten(t *testing.T) {
	t.Parallel()
	f, _ := startReal(t, 1)
	f.untilReady()
	const stop = `"restart_intensity":{"max_restarts":3,"within":"5s","exceeded":"stop"},` // an apply would warn without it
	const manifest = `{"name":"s","selector":"round_robin",` + stop + `"children":[` +
		`{"id":"web","count":2,"command":"/bin/sleep","args":["99"],"init_timeout":"9s","env":{"A":"1"}},` +
		`{"id":"extra-args","behavior":"exec","args":[{"command":"/bin/sleep"},"99"],"names":["n"]},` +
		`{"id":"sub","supervisor":{"strategy":"simple_one_for_one","selector":"local_first",` + stop + `"child_template":{"command":"/bin/true"}}},` +
		`{"id":"alone","supervisor":{"children":[{"id":"a","command":"/bin/sleep","args":["99"]}]}}]}`
	f.must(http.StatusOK, http.MethodPut, "/v1/supervisors/s", manifest)
	if got := f.ask(http.MethodGet, "/v1/supervisors/s/manifest?compact=true", "").Body.String(); got != manifest+"\n" {
		t.Errorf("got  %swant %s", got, manifest)
	}
}

// An export must mean the same when it is applied, so it keeps the values that only earlier releases had as defaults.
func TestCompactExportOmitsOnlyTheDefaultsOfCommands(t *testing.T) {
	t.Parallel()
	f, _ := startReal(t, 1)
	f.untilReady()
	const web = `{"id":"web","count":2,"command":"/bin/sleep","args":["99"]`
	const job = `{"id":"job","command":"/bin/true","restart":"transient",`
	for _, manifest := range []string{
		`{"name":"s","children":[` + job + `"ready":{"exit":true}}]}`,
		`{"name":"s","selector":"local_first","restart_intensity":{"max_restarts":3,"within":"5s","exceeded":"stop"},"children":[` +
			web + `,"shutdown_timeout":"5s"},` + job + `"init_timeout":"30s","ready":{"exit":true}}]}`,
	} {
		f.must(http.StatusOK, http.MethodPut, "/v1/supervisors/s", manifest)
		if got := f.ask(http.MethodGet, "/v1/supervisors/s/manifest?compact=true", "").Body.String(); got != manifest+"\n" {
			t.Errorf("got  %swant %s", got, manifest)
		}
	}
}
