package reference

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
)

// HTTP returns the reference of the API that an OpenAPI document describes.
func HTTP(openAPI []byte) (string, error) {
	var d described
	if err := json.Unmarshal(openAPI, &d); err != nil {
		return "", fmt.Errorf("cannot read the OpenAPI document: %w", err)
	}
	return d.markdown(), nil
}

// described is the part of an OpenAPI document that the reference covers.
type described struct {
	Paths      map[string]map[string]endpoint
	Components struct{ Schemas map[string]*Schema }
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
type bodies map[string]struct{ Schema *Schema }

type parameter struct {
	Name, In, Description string
	Required              bool
	Schema                *Schema
}

func sentence(parts ...string) string {
	var all []string
	for _, p := range parts {
		if p = strings.TrimSpace(p); p != "" {
			all = append(all, strings.TrimSuffix(p, "."))
		}
	}
	return strings.Join(all, "; ")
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
	fmt.Fprintf(&b, "\nAny request can fail with %s, and one that needs the leader with `no_leader`.\n", codeList(everywhere))
	everywhere = append(everywhere, "no_leader")
	b.WriteString("Routes list their other errors, and abbreviate these groups:\n\n")
	for _, group := range errorGroups {
		fmt.Fprintf(&b, "- *%s*: %s\n", group.name, codeList(strings.Fields(group.codes)))
	}
	b.WriteString("\n## Common parameters\n\nParameters are in the query unless they are marked otherwise. Required parameters and " +
		"fields are **bold**,\nand `unsigned` is an integer of at least 0.\nAll routes accept `timeout` unless they say otherwise, and each lists the others that it accepts.\n\n")
	common := d.commonParameters()
	for _, row := range slices.Sorted(maps.Keys(common)) {
		if codes := without(common[row], everywhere); len(codes) > 0 {
			row = strings.TrimSpace(row) + ". Errors: " + codeList(codes) + "\n"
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
	describedIn := map[string]string{}
	d.collectFields(d.Components.Schemas["Manifest"], describedIn)
	for _, name := range slices.Sorted(maps.Keys(d.Components.Schemas)) {
		d.Components.Schemas[name].write(&b, name, describedIn)
	}
	return b.String()
}

// errorGroups are codes that many routes have together. A route uses the first groups that fit.
var errorGroups = []struct{ name, codes string }{
	{"volume", "conflict node_not_found node_unreachable older_nodes outcome_unknown quota_exceeded volume_not_found"},
	{"start", "behavior_not_found init_failed no_available_node secret_not_found selector_not_registered stop_pending"},
	{"supervisor", "max_restarts_exceeded supervisor_not_found supervisor_stopped"},
	{"write", "older_nodes quota_exceeded"},
}

// write describes a named schema. A field that is described elsewhere gets a link, and fields without
// a description share a line for each type.
func (s *Schema) write(b *strings.Builder, name string, describedIn map[string]string) {
	fmt.Fprintf(b, "\n### %s\n\n", name)
	if text := sentence(s.Description); text != "" {
		fmt.Fprintf(b, "%s.\n\n", text)
	}
	if len(s.Properties) == 0 {
		fmt.Fprintf(b, "%s\n", s.Name())
	}
	var texts []string
	fields := map[string][]string{}
	for _, field := range slices.Sorted(maps.Keys(s.Properties)) {
		p := s.Properties[field]
		text, key := typed(p.kind(), sentence(p.Description, p.limits())), p.fieldKey(field)
		if link := describedIn[key]; link != "" && p.Description != "" {
			text = "(as in " + link + ")"
		} else if len(strings.Fields(p.Description)) > 4 { // a link would be no shorter
			describedIn[key] = fmt.Sprintf("[%s](#%s)", name, strings.ToLower(name))
		}
		if fields[text] == nil {
			texts = append(texts, text)
		}
		fields[text] = append(fields[text], label(field, slices.Contains(s.Required, field)))
	}
	for _, text := range texts {
		fmt.Fprintf(b, "- %s %s\n", strings.Join(fields[text], ", "), text)
	}
}

func label(name string, required bool) string {
	if required {
		return "**`" + name + "`**"
	}
	return "`" + name + "`"
}

func typed(kind, text string) string { return strings.TrimSuffix("("+kind+"): "+text, ": ") }

// fieldKey is equal for fields that have the same name, type and meaning.
func (s *Schema) fieldKey(field string) string {
	return field + " " + s.Name() + " " + strings.TrimSuffix(s.Description, " Not valid together with behavior.")
}

// collectFields marks the fields of s, and of the types that it contains, as described in the manifest reference.
func (d *described) collectFields(s *Schema, keys map[string]string) {
	if s == nil {
		return
	}
	ref := s.Ref
	if values, _ := s.Additional.(map[string]any); values["$ref"] != nil {
		ref = fmt.Sprint(values["$ref"])
	}
	for _, inner := range slices.Concat(s.AllOf, s.OneOf, s.AnyOf, []*Schema{s.Items, d.Components.Schemas[filepath.Base(ref)]}) {
		d.collectFields(inner, keys)
	}
	for field, p := range s.Properties {
		if key := p.fieldKey(field); keys[key] == "" {
			keys[key] = "a [manifest](manifest.md)"
			d.collectFields(p, keys)
		}
	}
}

// write describes an endpoint without the common parameters and the errors that the page states once.
func (o endpoint) write(b *strings.Builder, title string, common map[string][]string, everywhere []string) {
	fmt.Fprintf(b, "\n## %s\n\n%s.", title, sentence(o.Summary))
	if o.Description != "" && o.Description != o.Summary {
		b.WriteString(" " + o.Description)
	}
	var rows, names, facts []string
	codes := without(o.errorCodes(), everywhere)
	for _, p := range o.Parameters {
		if implied, ok := common[p.row()]; ok {
			names, codes = append(names, p.Name), without(codes, implied)
		} else if p.row() != "" {
			rows = append(rows, p.row())
		}
	}
	if names = without(names, []string{"timeout"}); len(names) > 0 {
		facts = append(facts, "Accepts "+codeList(names))
	}
	if !slices.ContainsFunc(o.Parameters, func(p parameter) bool { return p.Name == "timeout" }) {
		facts = append(facts, "No `timeout`")
	}
	if len(o.RequestBody.Content) > 0 {
		facts = append(facts, "Body: "+o.RequestBody.Content.String())
	}
	for _, status := range slices.Sorted(maps.Keys(o.Responses)) {
		if r := o.Responses[status]; r.errorCodes(status) == nil {
			facts = append(facts, strings.TrimSpace("**"+status+"** "+sentence(r.text(status), r.Content.String())))
		}
	}
	if len(codes) > 0 {
		facts = append(facts, "Errors: "+abbreviate(codes))
	}
	fmt.Fprintf(b, "\n\n%s.\n", strings.Join(facts, ". "))
	if len(rows) > 0 {
		b.WriteString("\n" + strings.Join(rows, ""))
	}
}

// abbreviate lists codes, with the names of errorGroups in place of their members.
func abbreviate(codes []string) string {
	var parts []string
	for _, group := range errorGroups {
		if members := strings.Fields(group.codes); len(without(members, codes)) == 0 {
			parts, codes = append(parts, "*"+group.name+"*"), without(codes, members)
		}
	}
	if len(codes) > 0 {
		parts = append(parts, codeList(codes))
	}
	return strings.Join(parts, ", ")
}

func codeList(names []string) string { return "`" + strings.Join(names, "`, `") + "`" }

func without(all, omit []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(omit, s) })
}

// row returns the parameter's list item, or "" if the route's path says all there is to know.
func (p parameter) row() string {
	text := sentence(p.Description, p.Schema.limits())
	if text == "" && p.In == "path" && len(p.Schema.Enum) == 0 {
		return ""
	}
	return fmt.Sprintf("- %s %s\n", label(p.Name, p.Required), typed(strings.TrimPrefix(p.In+", "+p.Schema.kind(), "query, "), text))
}

func (d *described) endpoints() (all []endpoint) {
	for _, methods := range d.Paths {
		all = slices.AppendSeq(all, maps.Values(methods))
	}
	return all
}

// commonParameters returns the most frequent row of each name, if several endpoints share it. A header
// comes with the errors that all its endpoints have.
func (d *described) commonParameters() map[string][]string {
	count, byRow := map[string]int{}, map[string]parameter{}
	for _, o := range d.endpoints() {
		for _, p := range o.Parameters {
			count[p.row()]++
			byRow[p.row()] = p
		}
	}
	common, named := map[string][]string{}, map[string]bool{}
	for _, row := range slices.SortedFunc(maps.Keys(count), func(a, b string) int { return cmp.Or(count[b]-count[a], cmp.Compare(a, b)) }) {
		if p := byRow[row]; row != "" && count[row] > 2 && !named[p.Name] {
			common[row], named[p.Name] = nil, true
			if p.In == "header" {
				common[row] = d.sharedErrors(row)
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
		all = append(all, strings.TrimSuffix(fmt.Sprintf("%s (`%s`)", c[kind].Schema.Name(), kind), " (`application/json`)"))
	}
	return strings.Join(all, " or ")
}

// referenceIntro starts the page, with ´ in place of backticks.
const referenceIntro = `# HTTP API reference

This page is generated from the OpenAPI 3.1 document that every node serves at ´/openapi.json´.
Any node accepts any request and forwards it to the leader if necessary. Bodies are JSON unless a route
names another type.

## Retrying writes

Requests that change state accept an ´Idempotency-Key´ header, except those for bundles, volumes and backups.
If a request kills children that did not stop in time, its response has a ´Supnode-Killed: CHILD: CAUSE´ header for each of the first ten.
´Supnode-Leftovers: CHILD: NAMES´ likewise names the processes that a stop killed besides the main one.
Repeating the request with the same key within 24 hours, on any node, does not run it again.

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
