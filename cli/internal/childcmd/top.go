package childcmd

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) top() *cobra.Command {
	var node string
	var limit int
	order := "cpu"
	cmd := &cobra.Command{
		Use: "top [SUP[/CHILD]]", Short: "Show the CPU and memory usage of commands", Args: session.TakesOptional("SUP"),
		Long:    "Show the CPU and memory usage of running commands, including their descendants.\n100% is one core.",
		Example: "  supnode top\n  supnode top shop --sort memory\n  watch supnode top --node n2",
		RunE: func(cmd *cobra.Command, args []string) error {
			if limit < 1 || limit > supervisor.MaxUsageCommands {
				return session.Usagef("--limit must be between 1 and %d", supervisor.MaxUsageCommands)
			}
			query := url.Values{"supervisor": {strings.Join(args, "")}, "node": {node}, "sort": {order}, "limit": {fmt.Sprint(limit)}}
			return c.Show(cmd.Context(), httpclient.Request{
				Method: http.MethodGet, Path: []string{"v1", "usage"}, Query: query,
			}, session.Decoded(c.printTop))
		},
	}
	cmd.Flags().StringVar(&node, "node", "", "only commands on this node")
	cmd.Flags().IntVarP(&limit, "limit", "n", 100, "maximum number of commands")
	session.AddChoiceFlag(cmd, &order, "sort", "", "sort by cpu, memory or name", "cpu", "memory", "name")
	c.AddClientFlags(cmd)
	return cmd
}

func (c *command) printTop(usage supervisor.Usage) error {
	rows := [][]string{{"CHILD", "NODE", "CPU", "MEMORY", "TIME", "PROCESSES", "MESSAGE"}}
	for _, u := range usage.Commands {
		rows = append(rows, []string{
			string(u.Supervisor) + "/" + string(u.Child), string(u.Node), fmt.Sprintf("%.1f%%", 100*u.CPU),
			fmt.Sprintf("%.1fMiB", float64(u.MemoryBytes)/(1<<20)),
			time.Duration(u.CPUSeconds * float64(time.Second)).Round(10 * time.Millisecond).String(),
			fmt.Sprint(u.Processes), u.Status,
		})
	}
	if err := session.Table(c.Out, rows); err != nil {
		return err
	}
	for _, u := range usage.Commands {
		if u.OutsideLimits > 0 {
			fmt.Fprintf(c.Err, "warning: the limits of %s/%s do not cover %d of its %d processes, which have left its cgroup\n",
				u.Supervisor, u.Child, u.OutsideLimits, u.Processes)
		}
	}
	total := 0
	for _, n := range usage.Nodes {
		total += n.Commands
		if n.Error != "" {
			fmt.Fprintf(c.Err, "warning: no data from node %s: %s\n", n.Node, n.Error)
		}
	}
	if total > len(usage.Commands) {
		fmt.Fprintf(c.Err, "Showing %d of %d commands; see --limit.\n", len(usage.Commands), total)
	}
	return nil
}
