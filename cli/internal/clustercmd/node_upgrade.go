package clustercmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/provision"
	"github.com/supnode/supnode/cli/internal/remote"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) upgradeNodes() *cobra.Command {
	var dir string
	var ssh remote.Options
	cmd := &cobra.Command{
		Use: "upgrade", Short: "Install this version on every host over SSH", Args: session.Takes(),
		Long: "Copy this program to one host at a time, and restart its node in place, so that its commands keep\n" +
			"running. The first failure stops the upgrade. Afterwards, run `supnode cluster upgrade`.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			nodes, err := session.Fetch(ctx, c.Session, (*api.Client).Nodes)
			if err != nil {
				return err
			}
			plan := &provision.Plan{Dir: dir}
			if conn, _ := c.Connection(); !plan.SignedBy(conn.CA) {
				return session.Usagef(
					"%s is not the directory of this context's cluster; pass the --dir and --context of supnode init",
					dir)
			}
			var hosts []provision.Host
			for _, n := range slices.DeleteFunc(nodes, isAbsent) {
				h, err := provision.ParseHost(fmt.Sprintf("%s=%s", n.Name, n.Addr))
				if err != nil {
					return err
				}
				hosts = append(hosts, h)
			}
			defer ssh.ShareConnections()()
			targets, err := ssh.InspectUpgrade(ctx, c.Err, plan, hosts) // stdout may be for JSON
			if err != nil || ssh.DryRun {
				return err
			}
			return c.restartAllNodes(ctx, func(name supervisor.NodeName, restart func() error) error {
				i := slices.IndexFunc(targets, func(t *remote.Target) bool { return t.Name == name })
				if i < 0 {
					return fmt.Errorf("%s joined during the upgrade; run the command again", name)
				}
				return targets[i].Upgrade(ctx, restart)
			})
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "cluster", "directory that supnode init wrote")
	ssh.AddFlags(cmd)
	c.AddClientFlags(cmd)
	return cmd
}
