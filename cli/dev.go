package cli

import (
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/supnode/supnode/cli/dev"
)

// maxBasePort leaves room for the admin ports above the node ports.
const maxBasePort = 65535 - 1000 - 5

func (c *command) dev() *cobra.Command {
	o := dev.Options{Out: c.Out}
	contents := "a demo supervisor"
	if p := c.program; p.Beside != nil || p.Behaviors != nil && len(p.Behaviors.Names()) > 0 {
		o.Application, contents = true, "this program's code"
	}
	cmd := &cobra.Command{
		Use: "dev", Short: "Run a local development cluster", Args: takes(),
		Long: "Start a cluster of separate processes on loopback with " + contents + ", and print its\n" +
			"events. Ctrl-C stops everything.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !slices.Contains([]int{1, 3, 5}, o.Nodes) {
				return usagef("--nodes %d: must be 1, 3 or 5", o.Nodes)
			}
			if o.BasePort < 1 || o.BasePort > maxBasePort {
				return usagef("--base-port %d: must be between 1 and %d", o.BasePort, maxBasePort)
			}
			if o.Chaos && o.Nodes == 1 {
				return usagef("--chaos requires --nodes 3 or 5")
			}
			var err error
			if o.Executable, err = os.Executable(); err != nil {
				return fmt.Errorf("locate executable: %w", err)
			}
			o.Command = calledAs(o.Executable, os.Args[0])
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
			defer stop()
			return dev.Run(ctx, o)
		},
	}
	cmd.Flags().IntVar(&o.Nodes, "nodes", 3, "number of nodes: 1, 3 or 5")
	cmd.Flags().StringVar(&o.Dir, "dir", "", "directory for config files, data and logs (default: a temporary directory, removed on exit)")
	cmd.Flags().BoolVar(&o.Chaos, "chaos", false, "kill, pause or partition a node every few seconds")
	cmd.Flags().IntVar(&o.BasePort, "base-port", 7100, "node N listens on this port + N, and its HTTP API on this port + 1000 + N")
	return cmd
}
