package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/supnode/supnode/admin"
	"github.com/supnode/supnode/cli/eventline"
	"github.com/supnode/supnode/cli/internal/compose"
	"github.com/supnode/supnode/cli/internal/contexts"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/httpclient"
)

// DefaultAddr is the address used when no flag, environment variable or context gives one.
const DefaultAddr = httpclient.DefaultAddr

// IO holds a command's standard streams.
type IO struct {
	In       io.Reader
	Out, Err io.Writer
}

// Run runs the command that args name and returns the process's exit status.
func Run(ctx context.Context, args []string, std IO) int { return Program{}.Run(ctx, args, std) }

// command holds the state shared by all commands.
type command struct {
	compose compose.Options // from the flags
	IO
	program Program
	addrs   []string
	token   string
	caCert  string
	context string
	output  string
	timeout time.Duration

	logsSince time.Time // logs --since; zero if not given

	connectOnce sync.Once
	api         *api.Client
	connectErr  error
	usedContext string // the saved context of api, if any
}

func (c *command) root() *cobra.Command {
	root := &cobra.Command{
		Use:   c.program.name(),
		Short: "OTP-style supervision for a cluster: keeps commands running on exactly one node each",
		Long: "supnode keeps commands running across a cluster. It restarts them when they fail and moves them\n" +
			"when a node is lost, without ever running two copies.\n\nGet started: " + c.program.name() + " dev",
		SilenceUsage: true, SilenceErrors: true,
		RunE: func(cmd *cobra.Command, args []string) error { return cmd.Help() },
		Args: unknownCommand,
	}
	root.SetIn(c.In)
	root.SetOut(c.Out)
	root.SetErr(c.Err)
	root.PersistentPreRun = func(*cobra.Command, []string) {
		if c.isJSON() {
			c.Out = eventline.ForJSON(c.Out)
		}
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if words := cmd.Flags().Args(); cmd.HasSubCommands() && len(words) > 0 {
			return unknownCommand(cmd, words) // the unknown command is the cause
		}
		return flagError(cmd, err)
	})
	// A command group requires a subcommand.
	root.SetUsageTemplate(strings.Replace(root.UsageTemplate(), "{{if .Runnable}}\n  {{.UseLine}}", "{{if not .HasAvailableSubCommands}}\n  {{.UseLine}}", 1))
	root.AddCommand(c.start(), c.sweep(), c.dev(), c.configGroup(), c.status(), c.clusterGroup(), c.nodes(), c.servers(), c.snapshot(), c.run(), c.sup(), c.apply(), c.children(), c.names(), c.bundles(), c.images(), c.volumes(), c.secrets(), c.schedules(), c.forward(), c.events(), c.tls(), c.tokens(), c.raft(), c.version())
	root.AddCommand(append(c.shortcuts(), c.initCluster(), c.contexts(), c.schema(), c.validate(), c.convert(), c.scale(), c.waitReady())...)
	root.AddCommand(detach(c.sup(), "history"), detach(c.sup(), "rollback"), detach(c.nodes(), "drain"))
	root.Version = versionLine()
	root.SetVersionTemplate("{{.Version}}\n")
	root.SuggestionsMinimumDistance = 2
	root.SetHelpCommand(c.help(root))
	root.InitDefaultCompletionCmd()
	for _, shell := range subcommand(root, "completion").Commands() {
		shell.Args = takes()
	}
	requireSubcommands(root)
	addAliases(root)
	organizeHelp(root)
	c.completes(root)
	return root
}

// addClientFlags adds the flags shared by commands that call the HTTP API.
func (c *command) addClientFlags(cmds ...*cobra.Command) {
	for _, cmd := range cmds {
		cmd.Flags().StringArrayVar(&c.addrs, "addr", nil, "`list` of node addresses, tried in order (env SUPNODE_ADDR, default: the current context or "+httpclient.DefaultAddr+")")
		cmd.Flags().StringVar(&c.token, "token", "", "bearer token (env SUPNODE_TOKEN)")
		cmd.Flags().StringVar(&c.caCert, "ca-cert", "", "PEM `file` of the CA that signed the API's certificate (env SUPNODE_CA_CERT)")
		cmd.Flags().StringVar(&c.context, "context", "", "saved connection to use instead of the current one (env SUPNODE_CONTEXT)")
		_ = cmd.RegisterFlagCompletionFunc("context", contextNames)
		c.addOutputFlag(cmd)
		if cmd.Flags().Lookup("timeout") == nil { // some commands define their own
			cmd.Flags().DurationVar(&c.timeout, "timeout", 0, "how long to wait for a leader (default 10s)")
		}
	}
}

// addOutputFlag adds the --output flag.
func (c *command) addOutputFlag(cmd *cobra.Command) {
	c.output = "table"
	choose(cmd, &c.output, "output", "o", "output format: table or json", "table", "json")
}

// isJSON reports whether -o json is set. Otherwise the output is for people.
func (c *command) isJSON() bool { return c.output == "json" }

// closeClient closes the connections of the client, if a command has created it.
func (c *command) closeClient() {
	if c.api != nil {
		c.api.Close()
	}
}

// cluster returns the transport of connect, for requests that have no typed method.
func (c *command) cluster() (*httpclient.Client, error) {
	cl, err := c.connect()
	if err != nil {
		return nil, err
	}
	return cl.HTTP(), nil
}

// connect returns the client that all requests of this invocation share, so that only the first
// waits for an unresponsive address.
func (c *command) connect() (*api.Client, error) {
	c.connectOnce.Do(func() { c.api, c.connectErr = c.newClient() })
	return c.api, c.connectErr
}

// newClient returns a client for the nodes that the flags, the environment or a context name.
func (c *command) newClient() (*api.Client, error) {
	if c.timeout < 0 || c.timeout > admin.MaxTimeout {
		return nil, usagef("--timeout %s: must be positive and at most %s", c.timeout, admin.MaxTimeout)
	}
	conn, err := c.connection()
	if err == nil {
		err = contexts.CheckToken(conn.Token)
	}
	if err != nil {
		return nil, usagef("%w", err)
	}
	if conn.Name != contexts.Local {
		c.usedContext = conn.Name
	}
	trust, err := conn.TLS()
	if err != nil {
		return nil, usagef("context %s: %w", conn.Name, err)
	}
	cl, err := api.New(api.Config{Addrs: conn.Addrs, Token: conn.Token, TLS: trust, LeaderTimeout: c.timeout, RetryFor: -1})
	if err == nil && conn.CAFile != "" {
		err = cl.HTTP().TrustCA(conn.CAFile)
	}
	if err != nil {
		return nil, usagef("%w", err)
	}
	return cl, nil
}

// group returns a command that only holds subcommands.
func group(use, short string, below ...*cobra.Command) *cobra.Command {
	g := &cobra.Command{Use: use, Short: short}
	g.AddCommand(below...)
	return g
}

// requireSubcommands makes the groups below parent reject a missing or unknown subcommand.
func requireSubcommands(parent *cobra.Command) {
	for _, g := range parent.Commands() {
		if g.HasSubCommands() && !g.Runnable() {
			g.Args, g.SuggestionsMinimumDistance = unknownCommand, 2
			g.RunE = func(cmd *cobra.Command, _ []string) error {
				return usagef("%s requires a subcommand: %s", cmd.CommandPath(), strings.Join(names(cmd), ", "))
			}
		}
		requireSubcommands(g)
	}
}

// help returns the help command.
func (c *command) help(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use: "help [COMMAND]", Short: "Help about any command",
		RunE: func(_ *cobra.Command, args []string) error {
			cmd, rest, err := root.Find(args)
			if err == nil && cmd.HasSubCommands() {
				err = unknownCommand(cmd, rest)
			}
			if err != nil {
				return err
			}
			cmd.InitDefaultHelpFlag()
			return cmd.Help()
		},
	}
}

func names(cmd *cobra.Command) []string {
	var out []string
	for _, b := range cmd.Commands() {
		if b.IsAvailableCommand() {
			out = append(out, b.Name())
		}
	}
	return out
}

// unknownCommand rejects arguments where a command was expected.
func unknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	msg := fmt.Sprintf("%s has no command %q", cmd.CommandPath(), args[0])
	if hint := hintFor(cmd, args[0]); hint != "" {
		return usagef("%s; %s", msg, hint)
	}
	if s := cmd.SuggestionsFor(args[0]); len(s) > 0 {
		return usagef("%s; did you mean %s?", msg, strings.Join(s, " or "))
	}
	return usagef("%s; available commands: %s", msg, strings.Join(names(cmd), ", "))
}

// takes requires exactly the named arguments. Empty ones are rejected, because an unset shell
// variable would otherwise address a different resource.
func takes(arguments ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < len(arguments):
			return usagef("%s is missing; usage: %s", arguments[len(args)], cmd.UseLine())
		case len(args) > len(arguments):
			return usagef("unexpected argument %q; usage: %s", args[len(arguments)], cmd.UseLine())
		}
		if i := slices.Index(args, ""); i >= 0 {
			return usagef("%s is empty; usage: %s", arguments[i], cmd.UseLine())
		}
		return nil
	}
}

// detach removes a command from its group, so that it can also be added to the root.
func detach(group *cobra.Command, name string) *cobra.Command {
	cmd := subcommand(group, name)
	group.RemoveCommand(cmd)
	return cmd
}
