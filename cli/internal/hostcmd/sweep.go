package hostcmd

import (
	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/daemon"
	"github.com/supnode/supnode/cli/internal/session"
)

func (c *command) sweep() *cobra.Command {
	return &cobra.Command{
		Use: "sweep", Short: "Kill the processes that a killed node has left on this host", Args: session.Takes(),
		Long: "Kill the remaining processes of every node on this host that has exited. Running nodes are not\n" +
			"affected. Processes remain only if supnode and its guardian are killed together, as systemd\n" +
			"does, so the packaged unit runs this command in ExecStopPost.",
		RunE: func(cmd *cobra.Command, _ []string) error { return daemon.Sweep(cmd.Context(), c.Err) },
	}
}
