package admin

import (
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
)

func TestOpenAPIDocument(t *testing.T) {
	t.Parallel()
	f := newTestAPI(t)
	w := f.ask(http.MethodGet, "/openapi.json", "")
	var doc struct {
		OpenAPI    string
		Paths      map[string]map[string]json.RawMessage
		Components struct{ Schemas map[string]json.RawMessage }
	}
	if err := json.Unmarshal(w.Body.Bytes(), &doc); err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(doc.OpenAPI, "3.1") {
		t.Errorf("version %s", doc.OpenAPI)
	}
	var got []string
	for path, methods := range doc.Paths {
		for m := range methods {
			got = append(got, strings.ToUpper(m)+" "+path)
		}
	}
	slices.Sort(got)
	expect.File(t, "testdata/routes.txt", strings.Join(got, "\n")+"\n")
	for _, ref := range regexp.MustCompile(`"#/components/schemas/([^"]+)"`).FindAllStringSubmatch(w.Body.String(), -1) {
		if doc.Components.Schemas[ref[1]] == nil {
			t.Errorf("%s is referred to and not described", ref[1])
		}
	}
	for _, name := range []string{"Manifest", "ChildSpec", "Supervisor", "Child", "Node", "Event", "Problem"} {
		if doc.Components.Schemas[name] == nil {
			t.Errorf("%s is not described", name)
		}
	}
	if strings.Contains(w.Body.String(), "ErrorModel") {
		t.Error("huma's own errors are described")
	}
}
