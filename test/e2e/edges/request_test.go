//go:build integration

package edges

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// schema is the subset of JSON Schema that is needed to generate invalid values.
type schema struct {
	Ref        string            `json:"$ref"`
	Type       any               `json:"type"` // a name, or a list of names
	Properties map[string]schema `json:"properties"`
	Items      *schema           `json:"items"`
	OneOf      []schema          `json:"oneOf"`
	Enum       []any             `json:"enum"`
}

// openapi is the API description that the running node serves.
type openapi struct {
	Paths map[string]map[string]struct {
		Parameters []struct {
			Name, In string
			Required bool
			Schema   schema
		}
		RequestBody requestBody
	}
	Components struct{ Schemas map[string]schema }
}

type requestBody struct {
	Required bool

	Content map[string]struct{ Schema schema }
}

func (o openapi) resolve(s schema) schema {
	for s.Ref != "" {
		s = o.Components.Schemas[s.Ref[strings.LastIndexByte(s.Ref, '/')+1:]]
	}
	return s
}

func (s schema) is(kind string) bool {
	if list, ok := s.Type.([]any); ok {
		return slices.Contains(list, any(kind))
	}
	return s.Type == kind
}

// invalidValue returns JSON that violates a schema, or "" if the schema accepts any value.
func (s schema) invalidValue() string {
	switch {
	case slices.ContainsFunc(s.OneOf, func(s schema) bool { return s.is("number") }): // any scalar is text
		return "{}"
	case s.is("string"), len(s.OneOf) > 0:
		return "7"
	case s.is("integer"), s.is("number"), s.is("boolean"), s.is("object"):
		return `"seven"`
	case s.is("array"):
		return "{}"
	}
	return ""
}

// invalidBodies generates bodies with one invalid field each, at the path at.
func (o openapi) invalidBodies(s schema, at string, wrap func(string) string, depth int) (out map[string]string) {
	out = map[string]string{}
	s = o.resolve(s)
	if depth > 4 {
		return out
	}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		p := o.resolve(s.Properties[name])
		inside := func(v string) string { return wrap(fmt.Sprintf("{%q: %s}", name, v)) }
		if wrong := p.invalidValue(); wrong != "" {
			out[at+name] = inside(wrong)
		}
		maps.Copy(out, o.invalidBodies(p, at+name+".", inside, depth+1))
		if p.Items != nil {
			item := o.resolve(*p.Items)
			if wrong := item.invalidValue(); wrong != "" {
				out[at+name+"[0]"] = inside("[" + wrong + "]")
			}
			maps.Copy(out, o.invalidBodies(item, at+name+"[0].", func(v string) string { return inside("[" + v + "]") }, depth+1))
		}
	}
	if len(s.Properties) > 0 {
		out[at+"colour"] = wrap(`{"colour": "red"}`)
	}
	return out
}

// Each body field and parameter in the OpenAPI description is made invalid in turn. The request
// must fail with 400, name the field and have no effect.
func TestEachInvalidRequestField(t *testing.T) {
	t.Parallel()
	w := sharedCluster(t)
	var doc openapi
	ask(t, "GET", w.url("n1", "/openapi.json"), "").into(t, &doc)
	before := ask(t, "GET", w.url("n1", "/v1/supervisors"), "")
	tried := 0
	for path, operations := range doc.Paths {
		url := w.url("n2", strings.NewReplacer("{sup}", "steady", "{child}", "c1", "{node}", "n1", "{name}", "x",
			"{digest}", "sha256:"+strings.Repeat("0", 64)).Replace(path))
		for method, op := range operations {
			method = strings.ToUpper(method)
			refuse := func(url, body, location string) {
				t.Helper()
				tried++
				a := ask(t, method, url, body)
				var p problem
				a.into(t, &p)
				// Package supervisor checks the lists of a command, and names no element.
				list, _ := strings.CutSuffix(location, "[0]")
				_, ofCommand := doc.Components.Schemas["Command"].Properties[list[strings.LastIndexByte(list, '.')+1:]]
				found := slices.ContainsFunc(p.Errors, func(e struct{ Location, Message string }) bool {
					return (e.Location == location || ofCommand && e.Location == list || strings.HasPrefix(location, e.Location+".")) && e.Message != ""
				})
				if a.status != http.StatusBadRequest || p.Code != "invalid_spec" || !found {
					t.Errorf("%s %s %s: want a 400 at %s, got %d %s", method, url, body, location, a.status, a.body)
				}
			}
			needed := "" // other required fields
			for _, p := range op.Parameters {
				if p.In == "query" && p.Required {
					needed += "&" + p.Name + "=1"
				}
			}
			hasBody := len(op.RequestBody.Content) > 0
			if JSON, is := op.RequestBody.Content["application/json"]; is { // other bodies are raw bytes, which are always valid
				url := url + strings.Replace(needed, "&", "?", 1)
				for at, body := range doc.invalidBodies(JSON.Schema, "", func(s string) string { return s }, 0) {
					refuse(url, body, at)
				}
				refuse(url, `{"a": 1`, "body")
				if op.RequestBody.Required {
					refuse(url, "", "body")
				}
			}
			if path[:3] != "/v1" {
				continue
			}
			for _, p := range op.Parameters {
				if s := doc.resolve(p.Schema); p.In == "query" && !hasBody && (p.Name == "timeout" || !s.is("string") || len(s.Enum) > 0) {
					refuse(url+"?"+p.Name+"=seven"+strings.ReplaceAll(needed, "&"+p.Name+"=1", ""), "", "query."+p.Name)
				}
			}
			refuse(url+"?colour=red"+needed, map[bool]string{true: "{}"}[hasBody], "query.colour")
		}
	}
	if tried < 60 {
		t.Errorf("only %d requests were tried", tried)
	}
	if after := ask(t, "GET", w.url("n1", "/v1/supervisors"), ""); count(t, after) != count(t, before) {
		t.Errorf("before: %s\nafter: %s", before.body, after.body)
	}
}

// count counts the supervisors, excluding those of concurrent tests.
func count(t *testing.T, supervisors answer) (n int) {
	t.Helper()
	var list struct{ Supervisors []struct{ Name string } }
	supervisors.into(t, &list)
	for _, s := range list.Supervisors {
		if s.Name != "big" && s.Name != "heard-amid-slow-ones" {
			n++
		}
	}
	return n
}

// A body of 1 MiB is accepted and one more byte is rejected as too large, with or without
// Content-Length.
func TestBodyOneByteOverLimit(t *testing.T) {
	t.Parallel()
	w := sharedCluster(t)
	body := func(n int) string {
		const head, tail = `{"name": "big", "children": [{"id": "w1", "behavior": "exec", "args": [{"command": "`, `"}]}]}`
		return head + strings.Repeat("x", n-len(head)-len(tail)) + tail
	}
	for _, c := range []struct {
		n, status int
		code      string
	}{{1 << 20, 502, "init_failed"}, {1<<20 + 1, 413, "payload_too_large"}, {5 << 20, 413, "payload_too_large"}} {
		a := ask(t, "POST", w.url("n3", "/v1/supervisors"), body(c.n))
		var p problem
		a.into(t, &p)
		if c.status == 413 && (a.status != 413 || p.Code != c.code || p.Bound != 1<<20 || !strings.Contains(p.Detail, "exceeds 1048576 bytes")) {
			t.Errorf("%d bytes: %d %.300s", c.n, a.status, a.body)
		}
		if c.status != 413 && a.status == 413 {
			t.Errorf("%d bytes: %d %.300s", c.n, a.status, a.body)
		}
	}
	if a := ask(t, "GET", w.url("n1", "/v1/supervisors/big"), ""); a.status != 404 {
		t.Errorf("something is left behind: %s", a.body)
	}
}
