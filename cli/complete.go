package cli

import (
	"context"
	"net/url"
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
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		word := ""
		if i := len(args); i < len(words) {
			word = strings.Trim(words[i], "([])…")
		} else if n := len(words); n > 0 && strings.HasSuffix(words[n-1], "…") {
			word = strings.TrimSuffix(words[n-1], "…")
		}
		switch word {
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
		case "CHILD":
			return c.named(cmd, "children", "id", "v1", "supervisors", args[len(args)-1], "children"), cobra.ShellCompDirectiveNoFileComp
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

// named fetches a list and returns the names of its items.
func (c *command) named(cmd *cobra.Command, list, name string, path ...string) (names []string) {
	cl, err := c.HTTP()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), completeWithin)
	defer cancel()
	var answer map[string]any
	if cl.Get(ctx, &answer, url.Values{"consistency": {"stale"}}, path...) != nil {
		return nil
	}
	items, _ := answer[list].([]any)
	for _, item := range items {
		if fields, ok := item.(map[string]any); ok {
			if n, ok := fields[name].(string); ok {
				names = append(names, n)
			}
		}
	}
	return names
}
