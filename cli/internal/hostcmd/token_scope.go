package hostcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/auth"
)

func addScopeFlags(cmd *cobra.Command, s *auth.Scope) {
	flags := cmd.Flags()
	flags.StringArrayVar(&s.Apps, "app", nil, "limit the token to this `app`, or to a prefix such as 'shop-pr-*' (repeatable)")
	flags.StringArrayVar(&s.Secrets, "secret", nil, "with --app, grant this `secret`, or a prefix that ends in * (repeatable)")
	flags.StringArrayVar(&s.Hosts, "host", nil, "with --app, grant routes for this `host`, or for '*.DOMAIN' (repeatable)")
	flags.StringArrayVar(&s.Ports, "port", nil, "with --app, grant this `port`, or a range such as 8000-8099 (repeatable)")
	flags.StringArrayVar(&s.Names, "name", nil, "with --app, grant this global `name`, or a prefix that ends in * (repeatable)")
	flags.BoolVar(&s.Logs, "logs", false, "with --app, let a viewer read logs, failed output and the access log")
	flags.BoolVar(&s.Data, "data", false, "with --app, let an operator restore and delete volumes")
}

// addScope adds the scope that the flags describe, if any, to the body of a request for a token.
func addScope(cmd *cobra.Command, body map[string]any, grant auth.Grant) error {
	if !cmd.Flags().Changed("app") {
		for _, flag := range []string{"secret", "host", "port", "name", "logs", "data"} {
			if cmd.Flags().Changed(flag) {
				return session.Usagef("--%s requires --app, without which a token applies to all apps", flag)
			}
		}
		return nil
	}
	for i, host := range grant.Scope.Hosts {
		grant.Scope.Hosts[i] = strings.ToLower(host)
	}
	if err := grant.Validate(); err != nil {
		return session.Usagef("%s", err)
	}
	body["scope"] = grant.Scope
	return nil
}

// printScope lists everything that a limited token may use: its grants, and what they and its apps cover now.
func printScope(w io.Writer, token string, s *auth.Scope, reach *auth.Reach) {
	reach = cmp.Or(reach, &auth.Reach{})
	var apps, uses, abilities []string
	for _, app := range reach.Apps {
		apps = append(apps, string(app))
	}
	for _, u := range slices.Concat(s.Uses, reach.Uses) {
		uses = append(uses, u.Secret+" as "+u.Field+describe.When(u.Registry != "", " for "+u.Registry))
	}
	if s.Commands {
		abilities = append(abilities, "run commands with user: auto")
	}
	if s.Logs {
		abilities = append(abilities, "read logs")
	}
	if s.Data {
		abilities = append(abilities, "restore and delete volumes")
	}
	fmt.Fprintf(w, "Token %s is limited to:\n", token)
	printLine := func(label string, lists ...[]string) {
		if all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...)))); len(all) > 0 {
			fmt.Fprintf(w, "  %-9s %s\n", label+":", strings.Join(all, ", "))
		}
	}
	printLine("apps", s.Apps, apps)
	printLine("secrets", s.Secrets, reach.Secrets, uses)
	printLine("hosts", s.Hosts, reach.Hosts)
	printLine("ports", s.Ports, reach.Ports)
	printLine("names", s.Names, reach.Names)
	printLine("volumes", reach.Volumes)
	printLine("may", abilities)
	for _, lock := range reach.Locked {
		printLine("locked", []string{fmt.Sprintf("%s can only be read, because %s", lock.App, lock.Reason)})
	}
}
