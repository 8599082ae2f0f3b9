package admin

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
)

// docs/reference/http.md is generated from /openapi.json.
func TestHTTPReferenceMatchesAPI(t *testing.T) {
	t.Parallel()
	var d described
	if err := json.Unmarshal(newTestAPI(t).ask(http.MethodGet, "/openapi.json", "").Body.Bytes(), &d); err != nil {
		t.Fatal(err)
	}
	expect.File(t, filepath.Join("..", "docs", "reference", "http.md"), d.markdown())
}

// described is the part of an OpenAPI document that the reference covers.
type described struct {
	Paths      map[string]map[string]endpoint
	Components struct{ Schemas map[string]*schema }
}

type endpoint struct {
	Summary, Description string
	Parameters           []parameter
	RequestBody          struct{ Content bodies }
	Responses            map[string]describedResponse
}

type describedResponse struct {
	Description string
	Content     bodies
}

// bodies are the schemas of a body by media type.
type bodies map[string]struct{ Schema *schema }

type parameter struct {
	Name, In, Description string
	Required              bool
	Schema                *schema
}

type schema struct {
	Ref         string `json:"$ref"`
	Type        any
	Description string
	Enum        []any
	Default     any
	Minimum     *float64
	Maximum     *float64
	Items       *schema
	Properties  map[string]*schema
	Required    []string
	AllOf       []*schema
	OneOf       []*schema
	AnyOf       []*schema
	Additional  any `json:"additionalProperties"`
	Pattern     string
}

// name returns a human-readable type name.
func (s *schema) name() string {
	if s == nil {
		return "anything"
	}
	kinds := func(of []*schema) string {
		var all []string
		for _, o := range of {
			all = append(all, o.name())
		}
		return strings.Join(slices.Compact(all), " or ")
	}
	switch {
	case s.Ref != "":
		n := s.Ref[strings.LastIndex(s.Ref, "/")+1:]
		return fmt.Sprintf("[%s](#%s)", n, strings.ToLower(n))
	case len(s.AllOf) > 0:
		return s.AllOf[0].name()
	case len(s.OneOf) > 0:
		return kinds(s.OneOf)
	case len(s.AnyOf) > 0:
		return kinds(s.AnyOf)
	case len(s.Enum) > 0:
		var all []string
		for _, e := range s.Enum {
			all = append(all, fmt.Sprintf("`%v`", e))
		}
		return strings.Join(all, ", ")
	case s.Items != nil:
		return "list of " + s.Items.name()
	case strings.HasPrefix(s.Pattern, "^(infinity|"):
		return "duration"
	}
	switch k := s.Type.(type) {
	case string:
		return k
	case []any:
		for _, one := range k {
			if one != "null" {
				return fmt.Sprint(one)
			}
		}
	}
	return "anything"
}

// limits describes the default and bounds.
func (s *schema) limits() string {
	var all []string
	if s != nil && s.Default != nil {
		all = append(all, fmt.Sprintf("default `%v`", s.Default))
	}
	if s != nil && s.Minimum != nil {
		all = append(all, fmt.Sprintf("at least %v", *s.Minimum))
	}
	if s != nil && s.Maximum != nil {
		all = append(all, "at most "+strconv.FormatFloat(*s.Maximum, 'f', -1, 64))
	}
	return strings.Join(all, ", ")
}

func sentence(parts ...string) string {
	var all []string
	for _, p := range parts {
		if p = strings.TrimSpace(p); p != "" {
			all = append(all, strings.TrimSuffix(p, "."))
		}
	}
	return strings.ReplaceAll(strings.Join(all, "; "), "|", `\|`)
}

func (d *described) markdown() string {
	var b strings.Builder
	b.WriteString(strings.ReplaceAll(referenceIntro, "´", "`"))
	b.WriteString("\n| Status | Codes |\n|---|---|\n")
	byStatus := map[string][]string{}
	for _, o := range d.endpoints() {
		for status, r := range o.Responses {
			byStatus[status] = append(byStatus[status], r.errorCodes(status)...)
		}
	}
	for _, status := range slices.Sorted(maps.Keys(byStatus)) {
		if codes := slices.Compact(slices.Sorted(slices.Values(byStatus[status]))); len(codes) > 0 {
			fmt.Fprintf(&b, "| %s | %s |\n", status, codeList(codes))
		}
	}
	everywhere := d.sharedErrors("")
	fmt.Fprintf(&b, "\nAny request can fail with %s.\n", codeList(everywhere))
	b.WriteString("\n## Common parameters\n\nEach route lists those that it accepts, and omits the errors that come with them.\n\n" + parameterHeader)
	common := d.commonParameters()
	for _, row := range slices.Sorted(maps.Keys(common)) {
		if codes := without(common[row], everywhere); len(codes) > 0 {
			row = strings.TrimSuffix(row, " |\n") + ". Errors: " + codeList(codes) + " |\n"
		}
		b.WriteString(row)
	}
	order := []string{"get", "post", "put", "delete"}
	for _, path := range slices.Sorted(maps.Keys(d.Paths)) {
		methods := slices.SortedFunc(maps.Keys(d.Paths[path]), func(a, b string) int {
			return cmp.Compare(slices.Index(order, a), slices.Index(order, b))
		})
		for _, m := range methods {
			d.Paths[path][m].write(&b, strings.ToUpper(m)+" "+path, common, everywhere)
		}
	}
	b.WriteString("\n## Schemas\n")
	inManifest := map[string]bool{}
	d.collectFields(d.Components.Schemas["Manifest"], inManifest)
	for _, name := range slices.Sorted(maps.Keys(d.Components.Schemas)) {
		d.Components.Schemas[name].write(&b, name, inManifest)
	}
	return b.String()
}

// write describes a named schema. It only names the fields that the manifest reference describes.
func (s *schema) write(b *strings.Builder, name string, inManifest map[string]bool) {
	fmt.Fprintf(b, "\n### %s\n", name)
	if text := sentence(s.Description); text != "" {
		fmt.Fprintf(b, "\n%s.\n", text)
	}
	if len(s.Properties) == 0 {
		fmt.Fprintf(b, "\n%s\n", s.name())
	}
	var rows, shared []string
	for _, field := range slices.Sorted(maps.Keys(s.Properties)) {
		p, required := s.Properties[field], ""
		if slices.Contains(s.Required, field) {
			required = "required"
		}
		if inManifest[p.fieldKey(field)] {
			shared = append(shared, field)
		} else {
			rows = append(rows, fmt.Sprintf("| `%s` | %s | %s |\n", field, p.name(), sentence(p.Description, p.limits(), required)))
		}
	}
	if len(rows) > 0 {
		fmt.Fprintf(b, "\n| Field | Type | Description |\n|---|---|---|\n%s", strings.Join(rows, ""))
	}
	if len(shared) > 0 {
		fmt.Fprintf(b, "\nFields as in a [manifest](manifest.md): %s.\n", codeList(shared))
	}
}

// fieldKey is equal for fields that have the same name, type and meaning.
func (s *schema) fieldKey(field string) string {
	return field + " " + s.name() + " " + strings.TrimSuffix(s.Description, " Not valid together with behavior.")
}

// collectFields adds the fields of s, and of the types that it contains, to keys.
func (d *described) collectFields(s *schema, keys map[string]bool) {
	if s == nil {
		return
	}
	ref := s.Ref
	if values, _ := s.Additional.(map[string]any); values["$ref"] != nil {
		ref = fmt.Sprint(values["$ref"])
	}
	for _, inner := range slices.Concat(s.AllOf, s.OneOf, s.AnyOf, []*schema{s.Items, d.Components.Schemas[filepath.Base(ref)]}) {
		d.collectFields(inner, keys)
	}
	for field, p := range s.Properties {
		if key := p.fieldKey(field); !keys[key] {
			keys[key] = true
			d.collectFields(p, keys)
		}
	}
}

// write describes an endpoint without the common parameters and the errors that the page states once.
func (o endpoint) write(b *strings.Builder, title string, common map[string][]string, everywhere []string) {
	fmt.Fprintf(b, "\n## %s\n\n", title)
	if text := sentence(o.Summary); text != "" {
		fmt.Fprintf(b, "%s.\n\n", text)
	}
	if o.Description != "" && o.Description != o.Summary {
		fmt.Fprintf(b, "%s\n\n", o.Description)
	}
	var rows, names []string
	codes := without(o.errorCodes(), everywhere)
	for _, p := range o.Parameters {
		if implied, ok := common[p.row()]; ok {
			names, codes = append(names, p.Name), without(codes, implied)
		} else if p.row() != "" {
			rows = append(rows, p.row())
		}
	}
	if len(rows) > 0 {
		fmt.Fprintf(b, "%s%s\n", parameterHeader, strings.Join(rows, ""))
	}
	if len(names) > 0 {
		fmt.Fprintf(b, "- Accepts %s\n", codeList(names))
	}
	if len(o.RequestBody.Content) > 0 {
		fmt.Fprintf(b, "- Body: %s\n", o.RequestBody.Content)
	}
	for _, status := range slices.Sorted(maps.Keys(o.Responses)) {
		if r := o.Responses[status]; r.errorCodes(status) == nil {
			fmt.Fprintf(b, "- **%s** %s\n", status, cmp.Or(sentence(r.text(status), r.Content.String()), r.Description))
		}
	}
	if len(codes) > 0 {
		fmt.Fprintf(b, "- Errors: %s\n", codeList(codes))
	}
}

func codeList(names []string) string { return "`" + strings.Join(names, "`, `") + "`" }

func without(all, omit []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(omit, s) })
}

const parameterHeader = "| Parameter | In | Type | Description |\n|---|---|---|---|\n"

// row returns the parameter's table row, or "" if the route's path says all there is to know.
func (p parameter) row() string {
	required := ""
	if p.Required && p.In != "path" {
		required = "required"
	}
	text := sentence(p.Description, p.Schema.limits(), required)
	if text == "" && p.In == "path" && len(p.Schema.Enum) == 0 {
		return ""
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s |\n", p.Name, p.In, p.Schema.name(), text)
}

func (d *described) endpoints() (all []endpoint) {
	for _, methods := range d.Paths {
		all = slices.AppendSeq(all, maps.Values(methods))
	}
	return all
}

// commonParameters returns the rows that at least five endpoints share. A header comes with the errors
// that all its endpoints have.
func (d *described) commonParameters() map[string][]string {
	count, common := map[string]int{}, map[string][]string{}
	for _, o := range d.endpoints() {
		for _, p := range o.Parameters {
			row := p.row()
			if count[row]++; row != "" && count[row] == 5 {
				common[row] = nil
				if p.In == "header" {
					common[row] = d.sharedErrors(row)
				}
			}
		}
	}
	return common
}

// sharedErrors returns the codes of every endpoint that has a parameter's row, or of every endpoint if row is "".
func (d *described) sharedErrors(row string) (codes []string) {
	first := true
	for _, o := range d.endpoints() {
		switch {
		case row != "" && !slices.ContainsFunc(o.Parameters, func(p parameter) bool { return p.row() == row }):
		case first:
			codes, first = o.errorCodes(), false
		default:
			codes = without(codes, without(codes, o.errorCodes()))
		}
	}
	return codes
}

func (o endpoint) errorCodes() (codes []string) {
	for status, r := range o.Responses {
		codes = append(codes, r.errorCodes(status)...)
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

// text returns the description without the name of the status.
func (r describedResponse) text(status string) string {
	code, _ := strconv.Atoi(status)
	return strings.TrimPrefix(strings.TrimPrefix(r.Description, http.StatusText(code)), ": ")
}

// errorCodes returns nil unless the response is an error.
func (r describedResponse) errorCodes(status string) []string {
	if _, ok := r.Content["application/problem+json"]; !ok {
		return nil
	}
	return strings.Split(r.text(status), ", ")
}

// String names the schemas, and their media types other than JSON.
func (c bodies) String() string {
	var all []string
	for _, kind := range slices.Sorted(maps.Keys(c)) {
		all = append(all, strings.TrimSuffix(fmt.Sprintf("%s (`%s`)", c[kind].Schema.name(), kind), " (`application/json`)"))
	}
	return strings.Join(all, " or ")
}

// referenceIntro starts docs/reference/http.md, with ´ in place of backticks.
const referenceIntro = `# HTTP API reference

This page is generated from the OpenAPI 3.1 document that every node serves at ´/openapi.json´.
Any node accepts any request and forwards it to the leader if necessary. Bodies are JSON unless a route
names another type.

## Retrying writes

Every request that changes state accepts an ´Idempotency-Key´ header. Repeating the request with the
same key within 24 hours, on any node, does not run it again.

| Result | Did the write take effect? |
|---|---|
| ´no_leader´ with ´"may_commit": false´, or ´busy´ | No. |
| ´no_leader´ with ´"may_commit": true´ | It reached a leader and may still commit. Retry with the same key. |
| ´outcome_unknown´, or no response | Unknown. Retry with the same key. |

Messages, signals, checkpoint writes, server changes and leadership transfers record their outcome in
a second step. If that outcome is lost, retries keep returning ´outcome_unknown´; check the cluster's
state before you use a new key.

## Errors

Errors use RFC 9457 (´application/problem+json´). Programs should branch on the ´code´ field. An
´invalid_spec´ error lists ´errors´, each with a ´location´ and a ´message´; its ´kind´ is ´unknown_field´ or
´unknown_parameter´ if the node does not know the name.
`
