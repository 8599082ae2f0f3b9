package hostcmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/daemon"
	"github.com/supnode/supnode/cli/internal/session"
)

func (c *command) start() *cobra.Command {
	var file string
	var takeover bool
	cmd := &cobra.Command{
		Use: "start --config FILE", Short: "Run a node in the foreground",
		Args: func(cmd *cobra.Command, args []string) error {
			err := session.Takes()(cmd, args)
			if err != nil && !strings.HasSuffix(args[0], ".yaml") {
				return session.Usagef("%w\nto start a workload instead of a node, use run or apply, or restart if it is stopped", err)
			}
			return err
		},
		Long: "Run a node in the foreground. On SIGTERM, SIGINT or when its terminal closes, the node moves\n" +
			"its children to other nodes (for up to node.shutdown_timeout) and exits. A second signal\n" +
			"stops it immediately.\n\n" +
			"SIGHUP reloads certificates, tokens and the log level.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if file == "" {
				return session.Usagef("--config is required, for example: supnode start --config n1.yaml")
			}
			cfg, err := loadConfig(file)
			if err != nil {
				return err
			}
			p := c.program
			if takeover {
				return daemon.CheckTakeover(file, cfg, p.Version, c.In, c.Out)
			}
			return daemon.Run(cmd.Context(), daemon.Options{
				ConfigFile: file, Config: cfg, LogOutput: c.Err, Version: p.Version,
				Behaviors: p.Behaviors, Selectors: p.Selectors, Beside: p.Beside,
			})
		},
	}
	cmd.Flags().StringVar(&file, "config", "", "the node's config file")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	cmd.Flags().BoolVar(&takeover, daemon.TakeoverFlag, false, "answer a running node that is about to restart in place")
	_ = cmd.Flags().MarkHidden(daemon.TakeoverFlag)
	return cmd
}
