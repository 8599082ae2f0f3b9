package admin

import (
	"encoding/json"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/manifest/selectorkind"
	sup "github.com/supnode/supnode/supervisor"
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

func TestEveryFieldOfAnErrorHasAType(t *testing.T) {
	described := problemSchema(schemas()).Properties
	for code, r := range refusals {
		for _, name := range r.fields {
			if s := described[name]; s == nil || s.Type == "" {
				t.Errorf("the field %s of %s has no type in problemSchema", name, code)
			}
		}
	}
}

// Clients up to release 0.9 refuse a whole answer if one of these objects has anything else. Put a new setting
// beside the object, or leave it out of the answers that those clients read. The last four fields of Route are the
// exception: they appear only where a manifest uses them, and the clients since release 0.10 ignore them.
func TestObjectsThatReleasedClientsReadStrictlyAreFrozen(t *testing.T) {
	for typ, want := range map[reflect.Type]string{
		reflect.TypeFor[sup.Route](): "Hosts Path Port TLS Nodes ResponseTimeout RedirectFrom Sticky " +
			"Password Allow Compress Headers",
		reflect.TypeFor[sup.PublishedPort](): "Listen Port Nodes ProxyProtocol",
		reflect.TypeFor[sup.Selector]():      "Kind Node Fallback Custom",
		reflect.TypeFor[sup.BackupPolicy]():  "Method Every Keep MaxPause Command Child Path",
	} {
		for f := range typ.Fields() {
			if f.Tag.Get("json") != "-" && !slices.Contains(strings.Fields(want), f.Name) {
				t.Errorf("%s.%s would break the clients of release 0.9", typ, f.Name)
			}
		}
	}
	if got := selectorkind.Choices(); got != "local_first, round_robin, least_loaded, random or spread" {
		t.Errorf("the clients of release 0.9 cannot read all of %s", got)
	}
}
