package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/supnode/supnode/cli/internal/childcmd"
	"github.com/supnode/supnode/cli/internal/clustercmd"
	"github.com/supnode/supnode/cli/internal/deploycmd"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// shortcuts returns the top-level forms of the most frequent commands.
func (c *command) shortcuts() []*cobra.Command {
	sup, children := deploycmd.Sup(c.Session), childcmd.Children(c.Session)
	both := func(verb, short string) *cobra.Command {
		return supervisorOrChild(short, subcommand(sup, verb), subcommand(children, verb))
	}
	return []*cobra.Command{
		detach(sup, "history"), detach(sup, "rollback"), detach(clustercmd.Nodes(c.Session), "drain"),
		both("stop", "Stop a supervisor or a child"),
		c.withChildren(both("show", "Show a supervisor with its children, or one child in detail"), subcommand(sup, "show")),
		c.withResume(both("restart", "Restart a supervisor's children, a replica set or one child"), subcommand(sup, "resume")),
		supervisorOrChild("Delete a supervisor or a child", deploycmd.Remove(c.Session), subcommand(children, "terminate")),
	}
}

func namesChild(args []string) bool {
	return len(args) > 1 || len(args) == 1 && strings.Contains(args[0], "/")
}

// withChildren makes show list a supervisor's children, with their versions and URLs. A nested
// supervisor is shown as a supervisor, which says more than its record as a child.
func (c *command) withChildren(cmd, forSup *cobra.Command) *cobra.Command {
	show := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 1 {
			return show(cmd, args)
		}
		switch err := forSup.RunE(cmd, args); {
		case namesChild(args) && session.ProblemCode(err) != "":
			return show(cmd, args)
		case err != nil || c.JSON():
			return err
		}
		fmt.Fprintln(c.Out)
		return subcommand(cmd.Root(), "ps").RunE(cmd, args)
	}
	return cmd
}

// withResume makes restart undo stop for a supervisor as it does for a child.
func (c *command) withResume(cmd, resume *cobra.Command) *cobra.Command {
	cmd.Long += "\n\nWith a stopped SUP:\n" + resume.Long
	restart := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !namesChild(args) {
			s, err := session.Fetch(cmd.Context(), c.Session, session.With((*api.Client).Supervisor, supervisor.Name(args[0])))
			if err != nil {
				return err
			}
			if s.Status == supervisor.StatusStopped {
				return resume.RunE(cmd, args)
			}
		}
		return restart(cmd, args)
	}
	return cmd
}

// subcommand returns the command at a space-separated path below parent, or nil.
func subcommand(parent *cobra.Command, path string) *cobra.Command {
	cmd, rest, err := parent.Find(strings.Fields(path))
	if err != nil || len(rest) > 0 {
		return nil
	}
	return cmd
}

// supervisorOrChild returns a command that runs forSup or forChild, depending on whether its
// arguments name a child. It accepts the flags of both.
func supervisorOrChild(short string, forSup, forChild *cobra.Command) *cobra.Command {
	target := func(args []string) *cobra.Command {
		if namesChild(args) {
			return forChild
		}
		return forSup
	}
	cmd := &cobra.Command{
		Use: forSup.Name() + " SUP [CHILD]", Short: short,
		Long: "With SUP:\n" + cmp.Or(forSup.Long, forSup.Short+".") +
			"\n\nWith SUP/CHILD:\n" + cmp.Or(forChild.Long, forChild.Short+"."),
		Args: func(cmd *cobra.Command, args []string) error { return target(args).Args(cmd, args) },
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			to := target(args)
			cmd.Flags().Visit(func(given *pflag.Flag) {
				switch own := to.Flags().Lookup(given.Name); {
				case own == nil:
					err = session.Usagef("--%s does not apply to %s", given.Name, strings.Join(args, "/"))
				case own.Value.String() != given.Value.String():
					err = cmp.Or(err, own.Value.Set(given.Value.String()))
				}
			})
			if err != nil {
				return err
			}
			return to.RunE(cmd, args)
		},
	}
	cmd.Flags().AddFlagSet(forSup.Flags())
	cmd.Flags().AddFlagSet(forChild.Flags())
	return cmd
}

// hiddenCommands work, but help and completion omit them. All but the last have another name.
// docs/reference/cli.md promises them, and installed systemd units run `config share`.
var hiddenCommands = []string{
	"sup show", "sup start", "sup stop", "sup restart", "sup resume", "sup purge", "sup history", "sup rollback",
	"children list", "children show", "children stop", "children restart", "children terminate", "children logs",
	"drain", "config share",
}

// aliases are alternative names, by a command's name or by its group and name. Help omits them, but
// docs/reference/cli.md promises them.
var aliases = map[string][]string{
	"list": {"ls"}, "ps": {"ls"}, "show": {"describe", "inspect"},
	"terminate": {"rm", "remove", "delete"}, "rm": {"remove", "delete"}, "token rm": {"revoke"}, "alarms rm": {"cancel"},
	"sup": {"supervisor", "supervisors"}, "children": {"child"}, "nodes": {"node"}, "servers": {"server"},
}

func addAliases(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		cmd.Aliases = slices.Concat(aliases[cmd.Name()], aliases[parent.Name()+" "+cmd.Name()])
		addAliases(cmd)
	}
}

// hintFor translates a command name from another tool. A hint never points to a command that
// affects more than the user asked for.
func hintFor(parent *cobra.Command, word string) string {
	if parent.HasParent() && parent.Name() != "sup" && parent.Name() != "children" {
		return ""
	}
	use := "use " + parent.Root().Name() + " "
	switch word {
	case "list", "get", "ps":
		return use + "ps"
	case "info":
		return use + "show SUP[/CHILD]"
	case "log", "logs", "tail":
		return use + "logs SUP/CHILD"
	case "reload":
		return use + "children signal SUP/CHILD HUP, or restart SUP/CHILD"
	case "update", "up", "deploy":
		return use + "apply FILE"
	case "rollback", "undo", "history", "rollout":
		return use + "history SUP, rollback SUP, sup cancel SUP, or wait SUP"
	case "kill", "signal":
		return use + "children signal SUP/CHILD SIGNAL"
	case "rm", "remove", "delete", "down":
		return use + "stop SUP[/CHILD] to stop it, or rm SUP[/CHILD] to delete it"
	}
	return ""
}

// detach removes a command from its group, so that it can also be added to the root.
func detach(group *cobra.Command, name string) *cobra.Command {
	cmd := subcommand(group, name)
	group.RemoveCommand(cmd)
	return cmd
}
