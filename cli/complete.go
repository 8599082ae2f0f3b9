package cli

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/supervisor"
)

// completeWithin bounds the request behind a shell completion.
const completeWithin = time.Second

// completes derives argument completion for cmd and its subcommands from their usage lines.
func (c *command) completes(cmd *cobra.Command) {
	for _, below := range cmd.Commands() {
		c.completes(below)
	}
	words := strings.Fields(cmd.Use)[1:]
	if cmd.HasSubCommands() || cmd.ValidArgsFunction != nil {
		return
	}
	if cmd.Name() == "run" {
		_ = cmd.RegisterFlagCompletionFunc("from", c.completePath)
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		word := ""
		if i := len(args); i < len(words) {
			word = strings.Trim(words[i], "([])…")
		} else if n := len(words); n > 0 && strings.HasSuffix(words[n-1], "…") {
			word = strings.TrimSuffix(words[n-1], "…")
		}
		if word == "SUP" && (strings.Contains(cmd.Use, "CHILD") || strings.Contains(cmd.Use, "SET")) {
			word = "SUP/CHILD"
		}
		switch word {
		case "SUP/CHILD", "SUP[/CHILD":
			return c.completePath(cmd, args, typed)
		case "SIGNAL":
			names := make([]string, len(supervisor.Signals))
			for i, s := range supervisor.Signals {
				names[i] = strings.TrimPrefix(string(s), "SIG")
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		case "FILE", "COMMAND", "ARG":
			return nil, cobra.ShellCompDirectiveDefault
		case "DATA_DIR":
			return nil, cobra.ShellCompDirectiveFilterDirs
		case "SUP":
			return c.named(cmd, "supervisors", "name", "v1", "supervisors"), cobra.ShellCompDirectiveNoFileComp
		case "CHILD", "SET":
			return c.named(cmd, "children", "replica_of id", "v1", "supervisors", args[len(args)-1], "children"),
				cobra.ShellCompDirectiveNoFileComp
		case "NAME":
			if list := cmd.Parent().Name(); list == "names" || list == "secrets" { // other commands take a new name
				return c.named(cmd, list, "name", "v1", list), cobra.ShellCompDirectiveNoFileComp
			}
		case "CONTEXT":
			return session.ContextNames(cmd, args, "")
		case "NODE":
			return c.named(cmd, "nodes", "name", "v1", "nodes"), cobra.ShellCompDirectiveNoFileComp
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}

// completePath offers supervisors, and after a slash their children and replica sets.
func (c *command) completePath(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
	slash := strings.LastIndex(typed, "/")
	if slash <= 0 {
		return c.named(cmd, "supervisors", "name", "v1", "supervisors"),
			cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	}
	paths := c.named(cmd, "children", "replica_of id", "v1", "supervisors", typed[:slash], "children")
	for i, id := range paths {
		paths[i] = typed[:slash+1] + id
	}
	return paths, cobra.ShellCompDirectiveNoFileComp
}

// named fetches a list and returns the distinct values that its items have for the space-separated keys.
func (c *command) named(cmd *cobra.Command, list, keys string, path ...string) (names []string) {
	ctx, cancel := context.WithTimeout(cmd.Context(), completeWithin)
	defer cancel()
	var answer map[string]any
	if c.Get(ctx, &answer, url.Values{"consistency": {"stale"}}, path...) != nil {
		return nil
	}
	items, _ := answer[list].([]any)
	for _, item := range items {
		fields, _ := item.(map[string]any)
		for key := range strings.FieldsSeq(keys) {
			if n, ok := fields[key].(string); ok && !slices.Contains(names, n) {
				names = append(names, n)
			}
		}
	}
	return names
}
