package cli

import (
	"encoding/json"
	"errors"
	"io"

	"github.com/spf13/pflag"
	"github.com/supnode/supnode/cli/eventline"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/internal/yamlfile"
	"github.com/supnode/supnode/supervisor"
)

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
	case isUsage(err):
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
