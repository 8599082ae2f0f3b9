package hostcmd

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/contexts"
	"github.com/supnode/supnode/cli/internal/deploycmd"
	"github.com/supnode/supnode/cli/internal/dev"
	"github.com/supnode/supnode/cli/internal/session"
	"github.com/supnode/supnode/cli/internal/shell"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// maxBasePort leaves room for the admin ports above the node ports.
const maxBasePort = 65535 - 1000 - 5

func (c *command) dev() *cobra.Command {
	o := dev.Options{Out: c.Out}
	var tags []string
	contents := "a demo supervisor"
	if p := c.program; p.Beside != nil || p.Behaviors != nil && len(p.Behaviors.Names()) > 0 {
		o.Application, contents = true, "this program's code"
	}
	cmd := &cobra.Command{
		Use: "dev [FILE…]", Short: "Run a local development cluster",
		Long: "Start a cluster of separate processes on loopback with " + contents + ", and print its\n" +
			"events. Ctrl-C stops everything.\n\n" +
			"With FILE, apply those manifests instead of the demo. Bundles are uploaded, any program may run,\n" +
			"and secrets that do not exist get random values.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if !slices.Contains([]int{1, 3, 5}, o.Nodes) {
				return session.Usagef("--nodes %d: must be 1, 3 or 5", o.Nodes)
			}
			if o.BasePort < 1 || o.BasePort > maxBasePort {
				return session.Usagef("--base-port %d: must be between 1 and %d", o.BasePort, maxBasePort)
			}
			if o.Chaos && o.Nodes == 1 {
				return session.Usagef("--chaos requires --nodes 3 or 5")
			}
			var err error
			if o.Tags, err = parseDevTags(tags, o.Nodes); err != nil {
				return err
			}
			files, err := deploycmd.ReadDev(cmd.Context(), c.Session, args)
			if err != nil {
				return err
			}
			if len(args) > 0 {
				o.Containers = files.HasImages()
				o.Deploy = func(ctx context.Context, addrs []string, token, addrFlag string) error {
					return c.deploy(ctx, files, addrs, token, o.Command, addrFlag)
				}
			}
			conn, err := c.Connection()
			o.AlwaysShowAddr = err != nil || !slices.Equal(conn.Addrs, []string{httpclient.DefaultAddr})
			if conn.Name != "" && conn.Name != contexts.Local {
				fmt.Fprintf(c.Err, "warning: commands without --addr go to the context %q, not to this cluster\n", conn.Name)
			}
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
	cmd.Flags().StringArrayVar(&tags, "tag", nil, "give all nodes or one node a tag: `[NODE:]KEY=VALUE`")
	return cmd
}

// parseDevTags returns the tags of each node.
func parseDevTags(flags []string, nodes int) (map[string]map[string]string, error) {
	tags := map[string]map[string]string{}
	for i := range nodes {
		tags[fmt.Sprint("n", i+1)] = map[string]string{}
	}
	for _, flag := range flags {
		key, value, ok := strings.Cut(flag, "=")
		only, rest, one := strings.Cut(key, ":")
		if one {
			key = rest
		}
		switch why := supervisor.BadTag(key, value); {
		case !ok:
			return nil, session.Usagef("--tag %s: expected KEY=VALUE or NODE:KEY=VALUE, such as n1:zone=a", flag)
		case one && tags[only] == nil:
			return nil, session.Usagef("--tag %s: the nodes are %s", flag, strings.Join(slices.Sorted(maps.Keys(tags)), ", "))
		case why != "":
			return nil, session.Usagef("--tag %s: %s", flag, why)
		}
		for node := range tags {
			if !one || node == only {
				tags[node][key] = value
			}
		}
	}
	return tags, nil
}

// deploy applies manifests to a development cluster. Only an invalid manifest is an error. After any
// other failure the cluster keeps running, because its logs have the cause.
func (c *command) deploy(ctx context.Context, files deploycmd.DevFiles, addrs []string, token, program, addrFlag string) error {
	local := session.Local(c.IO, addrs)
	local.UseToken(token)
	if _, err := local.Client(); err != nil {
		return err
	}
	defer local.Close()
	err := files.Apply(ctx, local)
	if session.IsRefusedFile(err) || ctx.Err() != nil {
		return err
	}
	if err != nil {
		session.PrintError(c.Err, err)
		fmt.Fprintln(c.Out, "The cluster keeps running. Correct the cause, then apply again.")
	}
	fmt.Fprintf(c.Out, "\nTry these in another terminal:\n\n")
	sup, file := files.First()
	for _, line := range []string{"status", "logs -f " + sup, "apply " + shell.Quote(file)} {
		fmt.Fprintf(c.Out, "  %s %s%s\n", program, line, addrFlag)
	}
	return nil
}

// calledAs returns the shell command that runs this program.
func calledAs(executable, arg0 string) string {
	if !dev.UnderGoRun(executable) {
		return arg0
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "go run ."
	}
	return goRun(info.Path, info.Main.Path)
}

// goRun returns the command that runs a main package from its module root.
func goRun(pkg, module string) string {
	if below, ok := strings.CutPrefix(pkg, module+"/"); ok && module != "" {
		return "go run ./" + below
	}
	return "go run ."
}
