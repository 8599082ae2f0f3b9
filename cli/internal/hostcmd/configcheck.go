package hostcmd

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/config"
	"github.com/supnode/supnode/cli/internal/daemon"
	"github.com/supnode/supnode/cli/internal/session"
)

func (c *command) configGroup() *cobra.Command {
	var quiet bool
	check := &cobra.Command{
		Use: "check FILE", Short: "Validate a node config file", Args: session.Takes("FILE"),
		RunE: func(_ *cobra.Command, args []string) error {
			cfg, err := loadConfig(args[0])
			if err != nil {
				return err
			}
			warnings, err := daemon.Check(args[0], cfg)
			if err != nil || quiet {
				return err
			}
			for _, w := range warnings {
				fmt.Fprintf(c.Err, "%s: warning: %s\n", args[0], w)
			}
			_, err = fmt.Fprintf(c.Out, "%s is valid: %s\n", args[0], describeConfig(cfg))
			return err
		},
	}
	check.Flags().BoolVarP(&quiet, "quiet", "q", false, "print only errors")
	share := &cobra.Command{
		Use: "share FILE", Short: "Let the packaged service read a config file and its keys; the systemd unit runs it",
		Long: "Give the group supnode read access to FILE and to the certificates, keys and tokens that it names,\n" +
			"if they are in /etc/supnode and the node runs as the user supnode but cannot read them. Run it as root.",
		Args: session.Takes("FILE"),
		RunE: func(_ *cobra.Command, args []string) error {
			cfg, err := loadConfig(args[0])
			if err != nil {
				return err
			}
			return daemon.ShareConfig(args[0], cfg)
		},
	}
	return session.Group("config", "Validate config files and set their permissions", check, share)
}

// loadConfig reads a config file. An unreadable file is a usage error.
func loadConfig(name string) (*config.Config, error) {
	cfg, err := config.Load(name)
	if pe := (*fs.PathError)(nil); errors.As(err, &pe) {
		return nil, session.Usagef("%w", err)
	}
	return cfg, err
}

// describeConfig summarizes a config in one line.
func describeConfig(cfg *config.Config) string {
	n := cfg.Node
	role := fmt.Sprintf("an agent of %d servers", len(n.Servers))
	for i, s := range n.Servers {
		if s.Name == n.Name {
			role = fmt.Sprintf("server %d of %d", i+1, len(n.Servers))
		}
	}
	return fmt.Sprintf("node %s, %s; data in %s, node port %s, admin %s", n.Name, role, n.DataDir,
		n.RPC.Listen, cfg.Admin.URL())
}
