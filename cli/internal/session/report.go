package session

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/manifest/yamlfile"
	"github.com/supnode/supnode/supervisor"
)

// Finish prints the error, if any, of the command line args, and returns the exit status.
func (s *Session) Finish(err error, args []string, program string) int {
	if IsExpired(err) {
		err = explainExpiry(err)
	}
	var report strings.Builder
	switch {
	case err == nil || errors.As(err, new(ProgramStatus)):
	case wantsJSON(args):
		printJSONError(&report, err)
	default:
		PrintError(&report, err)
		if s.usedContext != "" && (errors.As(err, new(*net.OpError)) || httpclient.Untrusted(err) || FailedWith(err, "unauthorized")) {
			fmt.Fprintf(&report, "This command used the context %q; see %s context list.\n", s.usedContext, program)
		}
		if NeedsUpgrade(err) {
			fmt.Fprintln(&report, "the node may run an older version of supnode; upgrade all nodes, then run supnode cluster upgrade")
		}
	}
	if report.Len() > 0 {
		s.Notef("%s", &report)
	}
	return exitStatus(err)
}

// PrintError prints err. For an API error it adds each invalid field and each node's reason.
func PrintError(w io.Writer, err error) {
	var p *httpclient.Problem
	if !errors.As(err, &p) {
		text := err.Error()
		if own := (*supervisor.Problem)(nil); errors.As(err, &own) && own.Detail != "" { // local validation: omit the error code
			text = strings.Replace(text, own.Error(), own.Detail, 1)
		}
		fmt.Fprintf(w, "supnode: %s\n", text)
		return
	}
	text := err.Error()
	if len(p.Errors) > 1 {
		text = strings.Replace(text, p.Error(), p.Title, 1)
	}
	if p.Code == "unauthorized" {
		text += " (--token, or SUPNODE_TOKEN)"
	}
	fmt.Fprintf(w, "supnode: %s\n", eventline.Printable(text))
	if len(p.Errors) > 1 {
		for _, wrong := range p.Errors {
			fmt.Fprintf(w, "  %s: %s\n", eventline.Printable(wrong.Location), eventline.Printable(wrong.Message))
		}
	}
	for _, node := range slices.Sorted(maps.Keys(p.Reasons)) {
		if !strings.Contains(p.Detail, p.Reasons[node]) {
			fmt.Fprintf(w, "  %s: %s\n", node, eventline.Printable(p.Reasons[node]))
		}
	}
}

// wantsJSON reports whether args select -o json, even if the other flags are invalid.
func wantsJSON(args []string) bool {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.SetOutput(io.Discard)
	output := flags.StringP("output", "o", "", "")
	_ = flags.Parse(args)
	return *output == "json"
}

// printJSONError prints err as one line of JSON. An API error keeps all its fields; other errors
// get the code "usage", "invalid_file" or "failed".
func printJSONError(w io.Writer, err error) {
	out := map[string]any{"code": "failed", "detail": err.Error()}
	var remote *httpclient.Problem
	var local *supervisor.Problem
	var file yamlfile.Errors
	var refused refusedFile
	switch {
	case errors.As(err, &refused):
		remote, file = refused.problem, refused.wrong
	case errors.As(err, &remote):
	case errors.As(err, &file):
		out["code"] = "invalid_file"
	case IsUsage(err):
		out["code"] = "usage"
	case errors.As(err, &local):
		out["code"] = local.Code
	}
	if remote != nil {
		_ = json.Unmarshal(remote.Body, &out) // empty if the response was not an API error
		if remote.MayCommit {
			out["may_commit"] = true
		}
	}
	var positions []map[string]any
	for _, e := range file {
		positions = append(positions, map[string]any{
			"file": e.File, "line": e.Line, "column": e.Column, "location": e.Field, "message": e.Message,
		})
	}
	if positions != nil {
		out["errors"] = positions
	}
	out["message"], out["exit_status"] = err.Error(), exitStatus(err)
	enc := json.NewEncoder(eventline.ForJSON(w))
	enc.SetEscapeHTML(false)
	_ = enc.Encode(out)
}

// NeedsUpgrade reports whether a node rejected a route, parameter or field that this version has.
// Every rolling upgrade needs it.
func NeedsUpgrade(err error) bool {
	p, _ := errors.AsType[*httpclient.Problem](err)
	if file, ok := errors.AsType[refusedFile](err); ok {
		p = file.problem
	}
	if p == nil {
		return false
	}
	return FailedWith(p, "not_found", "method_not_allowed") || slices.ContainsFunc(p.Errors, func(e httpclient.Wrong) bool {
		return e.Kind == supervisor.UnknownParameter || e.Kind == supervisor.UnknownField &&
			(hasField(reflect.TypeFor[supervisor.Spec](), e.Location) || hasField(reflect.TypeFor[supervisor.ChildSpec](), e.Location))
	})
}

// UnlessOlder returns nil if err only shows that the node's release lacks an optional feature.
func UnlessOlder(err error) error {
	if NeedsUpgrade(err) || FailedWith(err, supervisor.CodeOlderNodes) {
		return nil
	}
	return err
}

// hasField reports whether a JSON path such as children[0].count exists in t, which tells a new
// field from a typo.
func hasField(t reflect.Type, path string) bool {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return false
	}
	name, rest, _ := strings.Cut(path, ".")
	if name, _, _ = strings.Cut(name, "["); name == "args" && rest != "" {
		return hasField(reflect.TypeFor[supervisor.ExecArgs](), rest)
	}
	for _, f := range reflect.VisibleFields(t) {
		if tag, _, _ := strings.Cut(f.Tag.Get("json"), ","); tag == name {
			return rest == "" || hasField(f.Type, rest)
		}
	}
	return false
}
