package clustercmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) servers() *cobra.Command {
	list := &cobra.Command{
		Use: "list", Short: "List servers and their health", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.Show(cmd.Context(), httpclient.Request{Method: http.MethodGet, Path: []string{"v1", "servers"}},
				session.Decoded(func(l struct{ Servers []supervisor.ServerInfo }) error {
					return session.Table(c.Out, serverRows(l.Servers))
				}))
		},
	}
	add := &cobra.Command{
		Use: "add NODE", Short: "Promote an agent to a server", Args: session.Takes("NODE"),
		Long: "Promote a running agent to a server. It replicates the log first, and becomes a voter once\n" +
			"all other servers are up.",
		RunE: func(cmd *cobra.Command, args []string) error {
			body, err := json.Marshal(map[string]string{"name": args[0]})
			if err != nil {
				return err
			}
			return c.joins(cmd, httpclient.Request{
				Method: http.MethodPost, Path: []string{"v1", "servers"}, Body: body,
			}, "%s is a server\n")
		},
	}
	replace := &cobra.Command{
		Use: "replace SERVER", Short: "Replace a server that lost its data", Args: session.Takes("SERVER"),
		Long: "Replace a server that was reinstalled or lost its data_dir. Start it with an empty data_dir\n" +
			"first. It joins with a new Raft identity, and the previous identity is removed.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.joins(cmd, httpclient.Request{
				Method: http.MethodPost, Path: []string{"v1", "servers", args[0], "replace"},
			}, "server %s replaced\n")
		},
	}
	remove := &cobra.Command{
		Use: "rm SERVER", Short: "Demote a server to an agent, or cancel its promotion", Args: session.Takes("SERVER"),
		Long: "Demote a server to an agent. Its children keep running. The request is rejected if the\n" +
			"remaining servers would not have quorum.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.Show(cmd.Context(), httpclient.Request{Method: http.MethodDelete, Path: []string{"v1", "servers", args[0]}},
				c.LinePrinter("%s is no longer a server; stop it or keep it as an agent", args[0]))
		},
	}
	c.AddClientFlags(list, add, replace, remove)
	return session.Group("servers", "Manage Raft servers", list, add, replace, remove)
}

// joins requests a promotion. One that is still in progress exits with status 1, so that scripts
// do not mistake it for complete.
func (c *command) joins(cmd *cobra.Command, r httpclient.Request, done string) error {
	var is supervisor.ServerInfo
	err := c.Show(cmd.Context(), r, func(ans httpclient.Answer) error {
		if err := ans.Into(&is); err != nil || is.Role == "joining" {
			return err
		}
		_, err := fmt.Fprintf(c.Out, done, is.Name)
		return err
	})
	if err == nil && is.Role == "joining" {
		err = fmt.Errorf("%s is not a voter yet: %s; the promotion continues in the background, see `supnode servers list`",
			is.Name, cmp.Or(is.Why, "replicating the log"))
	}
	return err
}

// serverRows is a table of servers.
func serverRows(all []supervisor.ServerInfo) [][]string {
	rows := [][]string{{"NAME", "ADDR", "ROLE", "STATUS", "SINCE", "BEHIND", "VERSION", "WHY"}}
	for _, s := range all {
		rows = append(rows, []string{
			string(s.Name), s.Addr, s.Role, upOrNot(s), describe.Time(s.Since), fmt.Sprint(s.Behind), s.Version, s.Why,
		})
	}
	return rows
}

func upOrNot(s supervisor.ServerInfo) string {
	switch {
	case s.Since.IsZero():
		return "unknown"
	case s.Up:
		return "up"
	}
	return "not up"
}
