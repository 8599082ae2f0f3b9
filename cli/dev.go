package cli

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/dev"
	"github.com/supnode/supnode/cli/internal/contexts"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/httpclient"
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
				return usagef("--nodes %d: must be 1, 3 or 5", o.Nodes)
			}
			if o.BasePort < 1 || o.BasePort > maxBasePort {
				return usagef("--base-port %d: must be between 1 and %d", o.BasePort, maxBasePort)
			}
			if o.Chaos && o.Nodes == 1 {
				return usagef("--chaos requires --nodes 3 or 5")
			}
			var err error
			if o.Tags, err = parseDevTags(tags, o.Nodes); err != nil {
				return err
			}
			files, err := c.readAll(cmd.Context(), args, "")
			if err != nil {
				return err
			}
			if len(files) > 0 {
				o.Containers = slices.ContainsFunc(files, func(f applied) bool { return len(f.spec().Images()) > 0 })
				o.Deploy = func(ctx context.Context, addrs []string, addrFlag string) error {
					return c.deploy(ctx, files, addrs, o.Command, addrFlag)
				}
			}
			conn, err := c.connection()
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
			return nil, usagef("--tag %s: expected KEY=VALUE or NODE:KEY=VALUE, such as n1:zone=a", flag)
		case one && tags[only] == nil:
			return nil, usagef("--tag %s: the nodes are %s", flag, strings.Join(slices.Sorted(maps.Keys(tags)), ", "))
		case why != "":
			return nil, usagef("--tag %s: %s", flag, why)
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
func (c *command) deploy(ctx context.Context, files []applied, addrs []string, program, addrFlag string) error {
	local := &command{IO: c.IO, program: c.program, output: "table", context: contexts.Local, addrs: addrs}
	cl, err := local.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	if err = local.createMissingSecrets(ctx, cl, files); err == nil {
		err = local.applyAll(ctx, files, false, false, watchTime)
	}
	if isRefusedFile(err) || ctx.Err() != nil {
		return err
	}
	if err != nil {
		printError(c.Err, err)
		fmt.Fprintln(c.Out, "The cluster keeps running. Correct the cause, then apply again.")
	}
	fmt.Fprintf(c.Out, "\nTry these in another terminal:\n\n")
	for _, line := range []string{"status", "logs -f " + files[0].Supervisor, "apply " + shellWord(files[0].File)} {
		fmt.Fprintf(c.Out, "  %s %s%s\n", program, line, addrFlag)
	}
	return nil
}

// spec returns the decoded manifest, or an empty one if it is invalid, which the cluster explains.
func (f applied) spec() (spec supervisor.Spec) {
	if json.Unmarshal(f.manifest.body(), &spec) != nil {
		return supervisor.Spec{}
	}
	return spec.WithDefaults()
}

// createMissingSecrets gives random values to the secrets that manifests name and the cluster lacks.
func (c *command) createMissingSecrets(ctx context.Context, cl *api.Client, files []applied) error {
	var names []string
	for _, f := range files {
		for _, name := range f.spec().SecretNames() {
			if f.project == nil || f.project.Secrets[name] == nil { // the apply generates those
				names = append(names, name)
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	existing, err := cl.Secrets(ctx)
	if err != nil {
		return fmt.Errorf("list the secrets: %w", err)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if supervisor.WrongSecretName(name) != "" || slices.ContainsFunc(existing, func(s supervisor.SecretInfo) bool { return s.Name == name }) {
			continue
		}
		if _, err := cl.PutSecret(ctx, name, []byte(rand.Text())); err != nil {
			return fmt.Errorf("create the secret %s: %w", name, err)
		}
		fmt.Fprintf(c.Out, "created the secret %s with a random value; replace it with secrets put\n", name)
	}
	return nil
}
