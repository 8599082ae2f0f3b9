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
	RequestBody          struct {
		Required bool
		Content  map[string]struct{ Schema *schema }
	}
	Responses map[string]struct {
		Description string
		Content     map[string]struct{ Schema *schema }
		Headers     map[string]struct{ Schema *schema }
	}
}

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
	everywhere := d.commonResponses()
	b.WriteString("\nAny request can fail with:\n\n")
	for _, answer := range slices.Sorted(maps.Keys(everywhere)) {
		fmt.Fprintf(&b, "- %s\n", answer)
	}
	common := d.commonParameters()
	b.WriteString("\n## Common parameters\n\nEach route lists those that it accepts.\n\n" + parameterHeader)
	b.WriteString(strings.Join(slices.Sorted(maps.Keys(common)), ""))
	order := []string{"get", "post", "put", "delete"}
	for _, path := range slices.Sorted(maps.Keys(d.Paths)) {
		methods := slices.SortedFunc(maps.Keys(d.Paths[path]), func(a, b string) int {
			return cmp.Compare(slices.Index(order, a), slices.Index(order, b))
		})
		for _, m := range methods {
			d.endpoint(&b, strings.ToUpper(m)+" "+path, d.Paths[path][m], common, everywhere)
		}
	}
	b.WriteString("\n## Schemas\n")
	for _, name := range slices.Sorted(maps.Keys(d.Components.Schemas)) {
		s := d.Components.Schemas[name]
		fmt.Fprintf(&b, "\n### %s\n\n", name)
		if text := sentence(s.Description); text != "" {
			fmt.Fprintf(&b, "%s.\n\n", text)
		}
		if len(s.Properties) == 0 {
			fmt.Fprintf(&b, "%s\n", s.name())
			continue
		}
		b.WriteString("| Field | Type | Description |\n|---|---|---|\n")
		for _, field := range slices.Sorted(maps.Keys(s.Properties)) {
			p, always := s.Properties[field], ""
			if slices.Contains(s.Required, field) {
				always = "required"
			}
			fmt.Fprintf(&b, "| `%s` | %s | %s |\n", field, p.name(), sentence(p.Description, p.limits(), always))
		}
	}
	return b.String()
}

func (d *described) endpoint(b *strings.Builder, title string, o endpoint, common, everywhere map[string]bool) {
	fmt.Fprintf(b, "\n## %s\n\n", title)
	if text := sentence(o.Summary); text != "" {
		fmt.Fprintf(b, "%s.\n\n", text)
	}
	if o.Description != "" && o.Description != o.Summary {
		fmt.Fprintf(b, "%s\n\n", o.Description)
	}
	var rows, names []string
	for _, p := range o.Parameters {
		switch row := p.row(); {
		case common[row]:
			names = append(names, "`"+p.Name+"`")
		case row != "":
			rows = append(rows, row)
		}
	}
	if len(rows) > 0 {
		fmt.Fprintf(b, "%s%s\n", parameterHeader, strings.Join(rows, ""))
	}
	if len(names) > 0 {
		fmt.Fprintf(b, "Accepts %s.\n\n", strings.Join(names, ", "))
	}
	for _, kind := range slices.Sorted(maps.Keys(o.RequestBody.Content)) {
		fmt.Fprintf(b, "Body: %s (`%s`)\n\n", o.RequestBody.Content[kind].Schema.name(), kind)
	}
	for _, answer := range o.answers() {
		if !everywhere[answer] {
			fmt.Fprintf(b, "- %s\n", answer)
		}
	}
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

// commonParameters returns the rows that at least ten endpoints share.
func (d *described) commonParameters() map[string]bool {
	count, common := map[string]int{}, map[string]bool{}
	for _, methods := range d.Paths {
		for _, o := range methods {
			for _, p := range o.Parameters {
				row := p.row()
				if count[row]++; row != "" && count[row] >= 10 {
					common[row] = true
				}
			}
		}
	}
	return common
}

// answers formats one line per status.
func (o endpoint) answers() (lines []string) {
	for _, status := range slices.Sorted(maps.Keys(o.Responses)) {
		r := o.Responses[status]
		code, _ := strconv.Atoi(status)
		line := fmt.Sprintf("**%s** %s", status, strings.TrimPrefix(r.Description, http.StatusText(code)+": "))
		for _, kind := range slices.Sorted(maps.Keys(r.Content)) {
			if kind != "application/problem+json" {
				line += fmt.Sprintf(" — %s (`%s`)", r.Content[kind].Schema.name(), kind)
			}
		}
		lines = append(lines, line)
	}
	return lines
}

// commonResponses returns the responses common to all endpoints.
func (d *described) commonResponses() map[string]bool {
	count, endpoints := map[string]int{}, 0
	for _, methods := range d.Paths {
		for _, o := range methods {
			endpoints++
			for _, a := range o.answers() {
				count[a]++
			}
		}
	}
	all := map[string]bool{}
	for a, n := range count {
		if n == endpoints {
			all[a] = true
		}
	}
	return all
}

// referenceIntro starts docs/reference/http.md, with ´ in place of backticks.
const referenceIntro = `# HTTP API reference

This page is generated from the OpenAPI 3.1 document that every node serves at ´/openapi.json´.
Any node accepts any request and forwards it to the leader if necessary.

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
