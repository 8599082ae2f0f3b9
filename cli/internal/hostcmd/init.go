package hostcmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/cli/internal/contexts"
	"github.com/supnode/supnode/cli/internal/provision"
	"github.com/supnode/supnode/cli/internal/remote"
	"github.com/supnode/supnode/cli/internal/session"
)

func (c *command) initCluster() *cobra.Command {
	var dir, name string
	var asServers, containers, useSSH bool
	var ssh remote.Options
	cmd := &cobra.Command{
		Use: "init NAME=ADDR…", Short: "Set up a cluster, or add hosts to it",
		Long: "Write one directory per host, ready to copy to /etc/supnode, and save the connection as a\n" +
			"context. Run it again with new names to add hosts. Existing files are never changed.\n\n" +
			"With --ssh, also install supnode and restic on the hosts, copy their files, start the nodes and\n" +
			"check their ports. The command prints its plan first, and can be repeated after a failure.\n\n" +
			"ADDR is HOST[:PORT][,HOST…]. Nodes dial the first HOST, on port 7101 by default. This machine\n" +
			"dials the last, on that port + 1000. The first one, three or five hosts become servers, and\n" +
			"the others agents.",
		Example: "  supnode init --ssh --containers n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3\n  supnode init n4=10.0.0.4,n4.example.com",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return session.Usagef("no hosts given; for example: %s n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3", cmd.CommandPath())
			}
			if dir == "" {
				return session.Usagef("--dir is empty")
			}
			if !useSSH && (ssh.DryRun || ssh.User != "" || ssh.Binaries != nil) {
				return session.Usagef("--dry-run, --ssh-user and --binary need --ssh")
			}
			hosts := make([]provision.Host, len(args))
			for i, arg := range args {
				h, err := provision.ParseHost(arg)
				if err != nil {
					return session.Usagef("%w", err)
				}
				hosts[i] = h
			}
			plan, err := provision.NewPlan(dir, hosts, asServers)
			if err != nil {
				return session.Usagef("%w", err)
			}
			if len(plan.Added) > 0 {
				if err := checkNotReplaced(dir); err != nil {
					return err
				}
			}
			if cmd.Flags().Changed("containers") {
				plan.Containers = containers
			}
			for _, h := range plan.Existing {
				if containers && !plan.RunsContainers(h.Name) {
					return session.Usagef("%s was set up without --containers, and init changes no config file; see docs/guides/containers.md", h.Name)
				}
			}
			var targets []*remote.Target
			if useSSH { // before anything is written, so that a mistyped address is not recorded
				if targets, err = ssh.Inspect(cmd.Context(), c.IO, plan, hosts, false); err != nil || ssh.DryRun {
					return err
				}
			}
			return c.provision(cmd.Context(), plan, hosts, targets, name)
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "cluster", "directory for the cluster's files")
	cmd.Flags().StringVar(&name, "name", "", "name of the saved context (default: the name of the directory)")
	cmd.Flags().BoolVar(&asServers, "server", false, "give added hosts the secrets key, which they need to become servers")
	cmd.Flags().BoolVar(&containers, "containers", false, "let added hosts run any image with Podman; their nodes run as root (default: as for the first hosts)")
	cmd.Flags().BoolVar(&useSSH, "ssh", false, "install and start the nodes over SSH")
	ssh.AddFlags(cmd)
	return cmd
}

// provision writes a plan, saves the connection and sets up the targets, if any. It writes nothing if
// the context cannot be saved under its name.
func (c *command) provision(ctx context.Context, plan *provision.Plan, hosts []provision.Host, targets []*remote.Target, name string) error {
	var current bool
	err := contexts.Update(func(f *contexts.File) (err error) {
		if name, err = contextName(*f, plan, name); err != nil {
			return session.Usagef("%w; choose a name with --name", err)
		}
		entry := func(token string) string {
			return fmt.Sprintf("- {name: admin, role: admin, sha256: \"%x\"}\n", admin.NewToken("admin", admin.Admin, token).Digest)
		}
		if err := plan.Write(generateToken, entry); err != nil {
			return err
		}
		saved, known := f.Contexts[name]
		if !known {
			if saved.Token, err = plan.Token(); err != nil {
				fmt.Fprintf(c.Err, "supnode: warning: the context has no token: %v\n", err)
			}
			saved.CA = plan.CA()
			useIfFirst(f, name)
		}
		for _, h := range hosts {
			if plan.IsServer(h.Name) && !slices.Contains(saved.Addrs, h.URL()) { // an agent must not receive the token
				saved.Addrs = append(saved.Addrs, h.URL())
			}
		}
		if len(saved.Addrs) == 0 {
			saved.Addrs = plan.ServerURLs()
		}
		f.Contexts[name], current = saved, f.Current == name
		return nil
	})
	if err != nil {
		return err
	}
	c.printWritten(plan, name)
	if len(targets) > 0 {
		if err := c.setUpHosts(ctx, plan, targets, name); err != nil {
			return fmt.Errorf("%w\nCorrect this, and run the same command again", err)
		}
	}
	if len(plan.Added)+len(targets) > 0 {
		c.printNextSteps(plan, name, current, len(targets) > 0)
	}
	c.warnOfOverrides()
	return nil
}

// contextName returns the name of the context for a plan's cluster, which is known by its CA.
func contextName(f contexts.File, plan *provision.Plan, name string) (string, error) {
	ours := func(name string) bool { return plan.SignedBy(f.Contexts[name].CA) }
	if i := slices.IndexFunc(f.Names(), ours); name == "" && i >= 0 {
		return f.Names()[i], nil
	}
	dir, err := filepath.Abs(plan.Dir)
	if err != nil {
		return "", err
	}
	name = cmp.Or(name, filepath.Base(dir))
	if _, taken := f.Contexts[name]; taken && !ours(name) {
		return "", fmt.Errorf("the context %q belongs to another cluster; run \"supnode context rm %s\" if that is gone", name, name)
	}
	return name, contexts.CheckName(name)
}

func (c *command) printWritten(plan *provision.Plan, context string) {
	for _, h := range plan.Existing {
		fmt.Fprintf(c.Out, "%s exists and was not changed.\n", filepath.Join(plan.Dir, string(h.Name)))
	}
	for _, n := range plan.Added {
		role := "an agent"
		if n.Server {
			role = "a server"
		}
		fmt.Fprintf(c.Out, "Wrote %s for %s at %s.\n", filepath.Join(plan.Dir, string(n.Name)), role, n.NodeAddr())
	}
	fmt.Fprintf(c.Out, "Saved the connection as the context %q.\n", context)
	if plan.First {
		fmt.Fprintf(c.Out, "Back up %s and keep it private: it holds the CA key, the secrets key and the admin token.\n", plan.Dir)
		if len(plan.Added) < 3 {
			fmt.Fprintln(c.Out, "With one server, the cluster does not survive the loss of that host; that takes three.")
		}
	}
}

func (c *command) printNextSteps(plan *provision.Plan, context string, current, started bool) {
	printf := func(format string, args ...any) { fmt.Fprintf(c.Out, format, args...) }
	program := c.program.Name
	path := func(elem ...string) string { return filepath.Join(plan.Dir, filepath.Join(elem...)) }
	switch {
	case started:
	case plan.Added[0].InPlace:
		printf("\nStart each node in a terminal of its own:\n\n")
		for _, n := range plan.Added {
			printf("  %s start --config %s\n", program, shellWord(path(string(n.Name), provision.ConfigFile)))
		}
	default:
		nodePorts, adminPorts := map[string]bool{}, map[string]bool{}
		for _, n := range plan.Added {
			nodePorts[strconv.Itoa(n.Port)], adminPorts[strconv.Itoa(n.AdminPort())] = true, true
		}
		list := func(ports map[string]bool) string { return strings.Join(slices.Sorted(maps.Keys(ports)), ", ") }
		printf("\nOpen TCP port %s between all hosts, and %s to this machine.\n", list(nodePorts), list(adminPorts))
		if plan.Containers {
			printf("Each host needs Podman and a node that runs as root; see docs/guides/containers.md.\n")
		}
		printf("Install the supnode package on each host, then copy its files and start it:\n\n")
		for _, n := range plan.Added {
			to := n.Public()
			if strings.Contains(to, ":") {
				to = "[" + to + "]"
			}
			printf("  scp %s/* %s\n", shellWord(path(string(n.Name))), shellWord("root@"+to+":/etc/supnode/"))
			printf("  ssh root@%s systemctl enable --now supnode\n", n.Public())
		}
	}
	printf("\nThen, on this machine:\n\n")
	if !current {
		printf("  %s context use %s\n", program, context)
	}
	for _, n := range plan.Added {
		if n.Server && !plan.IsInitialServer(n.Name) {
			printf("  %s servers add %s\n", program, n.Name)
		}
	}
	printf("  %s status\n", program)
	if plan.First {
		printf("\nThe dashboard is at %s; sign in with the token in %s.\n", plan.Added[0].URL(), path(provision.TokenFile))
	}
}

// shellWord quotes text for a POSIX shell if that is needed.
func shellWord(text string) string {
	if strings.Trim(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789@:/._-") == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
