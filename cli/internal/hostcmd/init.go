package hostcmd

import (
	"cmp"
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
	"github.com/supnode/supnode/cli/internal/shell"
)

// initOptions holds the command line of init.
type initOptions struct {
	hosts      []provision.Host
	dir        string
	context    string
	asServers  bool
	yes        bool
	containers *bool // nil without the flag
	ssh        remote.Options
}

func (c *command) initCluster() *cobra.Command {
	var o initOptions
	var containers, useSSH bool
	cmd := &cobra.Command{
		Use: "init [NAME=ADDR…]", Short: "Set up a cluster, or add, change and replace its hosts",
		Long: "With --ssh, inspect the hosts, print a plan, install and start their nodes, and save the connection\n" +
			"as a context. Run it again to add a host, correct an address, promote agents, replace a lost\n" +
			"host or renew the certificates, or after a failure. It never removes a host that you leave out.\n" +
			"Without hosts, it only renews the certificates of the members that it has set up.\n\n" +
			"Without --ssh, only save the context and write a directory for each new host, ready to copy to\n" +
			"/etc/supnode.\n\n" +
			"ADDR is HOST[:PORT][,HOST…]. Nodes dial the first HOST, on port 7101 by default. This machine\n" +
			"dials the last, on that port + 1000. The first one, three or five hosts become servers, and\n" +
			"the others agents.",
		Example: "  supnode init --ssh --containers n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3\n  supnode init n4=10.0.0.4,n4.example.com",
		RunE: func(cmd *cobra.Command, args []string) error {
			setsUp := !useSSH || o.asServers || o.ssh.Binaries != nil || cmd.Flags().Changed("containers")
			if len(args) == 0 && setsUp {
				return session.Usagef("no hosts given; for example: %s n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3", cmd.CommandPath())
			}
			if o.dir == "" {
				return session.Usagef("--dir is empty")
			}
			if !useSSH && (o.ssh.DryRun || o.yes || o.ssh.User != "" || o.ssh.Binaries != nil) {
				return session.Usagef("--dry-run, --yes, --ssh-user and --binary need --ssh")
			}
			o.hosts = make([]provision.Host, len(args))
			for i, arg := range args {
				h, err := provision.ParseHost(arg)
				if err != nil {
					return session.Usagef("%w", err)
				}
				o.hosts[i] = h
			}
			if cmd.Flags().Changed("containers") {
				o.containers = &containers
			}
			if useSSH {
				return c.initOverSSH(cmd.Context(), o)
			}
			return c.initFiles(o)
		},
	}
	cmd.Flags().StringVar(&o.dir, "dir", "cluster", "directory for the cluster's files")
	cmd.Flags().StringVar(&o.context, "name", "", "name of the saved context (default: the name of the directory)")
	cmd.Flags().BoolVar(&o.asServers, "server", false,
		"make the listed hosts servers; without --ssh, only give added hosts the secrets key")
	cmd.Flags().BoolVar(&containers, "containers", false,
		"let added hosts run any image with Podman; their nodes run as root (default: as for the first hosts)")
	cmd.Flags().BoolVar(&useSSH, "ssh", false, "install and start the nodes over SSH")
	cmd.Flags().BoolVar(&o.yes, "yes", false, "change the address of a node that is up without asking")
	o.ssh.AddFlags(cmd)
	return cmd
}

// initFiles writes the directories of new hosts, and contacts neither them nor the cluster.
func (c *command) initFiles(o initOptions) error {
	plan, err := provision.NewPlan(o.dir, o.hosts, o.asServers)
	if err != nil {
		return session.Usagef("%w", err)
	}
	if len(plan.Added) > 0 {
		if err := checkNotReplaced(o.dir); err != nil {
			return err
		}
	}
	if o.containers != nil {
		plan.Containers = *o.containers
	}
	for _, h := range plan.Existing {
		if o.containers != nil && plan.Containers && !plan.RunsContainers(h.Name) {
			return session.Usagef("%s was set up without --containers; to allow them, see docs/guides/containers.md", h.Name)
		}
	}
	name, current, err := c.writePlan(plan, o.context, func(urls []string) []string {
		for _, h := range o.hosts {
			if plan.IsServer(h.Name) && !slices.Contains(urls, h.URL()) { // an agent must not receive the token
				urls = append(urls, h.URL())
			}
		}
		return urls
	})
	if err != nil {
		return err
	}
	if len(plan.Added) > 0 {
		c.printInstallSteps(plan)
		c.printNextSteps(plan, name, current, o.hosts[0])
	}
	c.warnOfOverrides()
	return nil
}

// writePlan writes a plan and saves the connection, whose addresses updateURLs changes. It writes nothing if
// the context cannot be saved under its name.
func (c *command) writePlan(
	plan *provision.Plan, name string, updateURLs func([]string) []string,
) (context string, current bool, err error) {
	added := plan.NewNodes()
	err = contexts.Update(func(f *contexts.File) (err error) {
		if name, err = contextName(*f, plan, name); err != nil {
			return session.Usagef("%w", err)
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
		saved.Addrs = updateURLs(saved.Addrs)
		if len(saved.Addrs) == 0 {
			saved.Addrs = plan.ServerURLs()
		}
		f.Contexts[name], current = saved, f.Current == name
		return nil
	})
	if err == nil {
		c.printWritten(plan, added, name)
	}
	return name, current, err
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
		return "", foreignContextError(plan, name)
	}
	if err := contexts.CheckName(name); err != nil {
		return "", fmt.Errorf("%w; choose a name with --name", err)
	}
	return name, nil
}

// foreignContextError explains that the name of a plan's context is taken. For a new cluster, that is the
// first sign of a missing directory.
func foreignContextError(plan *provision.Plan, name string) error {
	if plan.First {
		return fmt.Errorf("the context %q belongs to another cluster, and %s holds none. %s If that cluster is gone, run "+
			"\"supnode context rm %[1]s\". For a second cluster, choose a name with --name", name, plan.Dir, provision.LostDirectoryAdvice)
	}
	return fmt.Errorf("the context %q belongs to another cluster; run \"supnode context rm %[1]s\" if that is gone, "+
		"or choose a name with --name", name)
}

func (c *command) printWritten(plan *provision.Plan, added []provision.Node, context string) {
	for _, h := range plan.Existing {
		fmt.Fprintf(c.Out, "%s exists and was not changed.\n", filepath.Join(plan.Dir, string(h.Name)))
	}
	for _, n := range added {
		role := "an agent"
		if n.Server {
			role = "a server"
		}
		fmt.Fprintf(c.Out, "Wrote %s for %s at %s.\n", filepath.Join(plan.Dir, string(n.Name)), role, n.NodeAddr())
	}
	fmt.Fprintf(c.Out, "Saved the connection as the context %q.\n", context)
	if plan.First {
		fmt.Fprintf(c.Out, "Back up %s and keep it private: it holds the CA key, the secrets key and the admin token.\n", plan.Dir)
		if len(added) < 3 {
			fmt.Fprintln(c.Out, "With one server, the cluster does not survive the loss of that host; that takes three.")
			fmt.Fprintln(c.Out, "To grow, run init again with --server and three hosts.")
		}
	}
}

func (c *command) printInstallSteps(plan *provision.Plan) {
	printf := func(format string, args ...any) { fmt.Fprintf(c.Out, format, args...) }
	program := c.program.Name
	path := func(elem ...string) string { return filepath.Join(plan.Dir, filepath.Join(elem...)) }
	switch {
	case plan.Added[0].InPlace:
		printf("\nStart each node in a terminal of its own:\n\n")
		for _, n := range plan.Added {
			printf("  %s start --config %s\n", program, shell.Quote(path(string(n.Name), provision.ConfigFile)))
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
			printf("  scp %s/* %s\n", shell.Quote(path(string(n.Name))), shell.Quote("root@"+to+":/etc/supnode/"))
			printf("  ssh root@%s systemctl enable --now supnode\n", n.Public())
		}
	}
}

func (c *command) printNextSteps(plan *provision.Plan, context string, current bool, first provision.Host) {
	printf := func(format string, args ...any) { fmt.Fprintf(c.Out, format, args...) }
	program := c.program.Name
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
		printf("\nThe dashboard is at %s; sign in with the token in %s.\n", first.URL(), filepath.Join(plan.Dir, provision.TokenFile))
	}
}
