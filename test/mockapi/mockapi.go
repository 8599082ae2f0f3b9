// Package mockapi is an implementation detail that serves answers that are generated from a node's
// OpenAPI document and have every field. It can also play a later release.
package mockapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/test/expect"
)

// Later is the name of each field and kind that a later release adds.
const Later = "added_later"

// Additions say how a server differs from the document.
type Additions struct {
	Fields bool // every object has another field
	Kinds  bool // selectors, events and problems are of unknown kinds
	Errors bool // every request fails with an unknown code
}

// Commands are command lines of the CLI that succeed with the generated answers, in which every name is x.
var Commands = []string{
	"ps", "ps x", "show x", "show x/x", "status", "events", "history x", "sup list", "sup show x", "sup export x",
	"children list x", "children show x/x", "children stop x/x", "children restart x/x", "scale x/x 1 --watch 0",
	"rollback x 1 --watch 0", "nodes list", "nodes show x", "nodes drain x", "nodes undrain x", "servers list", "cluster show",
	"names list", "schedules list", "schedules history x/x", "secrets list", "volumes list", "bundles list", "images list",
	"backups list", "backups history x/x", "token list", "notify show", "nodes rebalance --dry-run",
}

type schema struct {
	Ref                  string `json:"$ref"`
	Type                 any    // a name, or a list of a name and "null"
	Format               string
	ContentEncoding      string
	Enum, Examples       []any
	OneOf                []*schema
	Items                *schema
	Properties           map[string]*schema
	AdditionalProperties json.RawMessage
}

type operation struct {
	Responses map[string]struct {
		Content map[string]struct{ Schema *schema }
	}
}

// Document is an OpenAPI document.
type Document struct {
	Paths      map[string]map[string]operation
	Components struct{ Schemas map[string]*schema }
}

// Serve starts a server for the duration of the test, and returns its URL.
func (d *Document) Serve(t *testing.T, a Additions) string {
	g, mux := generator{a, d.Components.Schemas, map[string]int{}}, http.NewServeMux()
	for path, operations := range d.Paths {
		for method, op := range operations {
			success := slices.Min(slices.Collect(maps.Keys(op.Responses)))
			status, body := http.StatusOK, op.Responses[success].Content["application/json"].Schema
			if a.Errors {
				status, body = http.StatusConflict, g.schemas["Problem"]
			}
			text, err := json.Marshal(g.value("", cmp.Or(body, &schema{})))
			expect.NoError(t, err)
			mux.HandleFunc(strings.ToUpper(method)+" "+path, func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(status)
				w.Write(text)
			})
		}
	}
	event, err := json.Marshal(g.value("", g.schemas["Event"]))
	expect.NoError(t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.Header.Get("Accept") == "text/event-stream" {
			fmt.Fprintf(w, "id: 1\ndata: %s\n\n", event)
			return
		}
		mux.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// fixedValues has the fields for which an arbitrary value would make a command fail.
var fixedValues = map[string]any{"version": format.Version, "may_commit": false, "refused": ""}

type generator struct {
	Additions
	schemas map[string]*schema
	depth   map[string]int // of each schema that is being generated
}

// value generates the value of the field with a name.
func (g generator) value(name string, s *schema) any {
	switch {
	case s.Ref != "" && g.depth[s.Ref] == 2:
		return nil
	case s.Ref != "":
		g.depth[s.Ref]++
		defer func() { g.depth[s.Ref]-- }()
		return g.value(name, g.schemas[path.Base(s.Ref)])
	case g.Kinds && slices.Contains([]string{"selector", "type", "kind", "warning_kinds[]"}, name), g.Errors && name == "code":
		return Later
	case fixedValues[name] != nil && (name != "version" || s.Type == "integer"):
		return fixedValues[name]
	case name == "next" && s.Type == "string": // a list has one page
		return nil
	case len(s.OneOf) > 0 && s.OneOf[len(s.OneOf)-1].Type == "boolean": // text, which a request may write as any scalar
		return "x"
	case len(s.OneOf) > 0:
		return g.value(name, s.OneOf[len(s.OneOf)-1]) // the short forms come first
	case len(s.Enum)+len(s.Examples) > 0:
		return slices.Concat(s.Enum, s.Examples)[0]
	case s.Format == "date-time":
		return "2020-01-01T00:00:00Z"
	case s.ContentEncoding == "base64":
		return "eA=="
	}
	kind := s.Type
	if list, ok := kind.([]any); ok {
		kind = list[0]
	}
	switch kind {
	case "object":
		return g.object(s)
	case "array":
		return []any{g.value(name+"[]", s.Items)}
	case "integer", "number":
		return 1
	case "boolean":
		return true
	}
	if name == "memory" {
		return "1MiB"
	}
	return "x"
}

func (g generator) object(s *schema) map[string]any {
	object := map[string]any{}
	for name, field := range s.Properties {
		object[name] = g.value(name, field)
	}
	var element schema
	if json.Unmarshal(s.AdditionalProperties, &element) == nil { // it is a map
		object["x"] = g.value("", &element)
	} else if g.Fields {
		object[Later] = map[string]any{"x": 1}
	}
	return object
}
