package cli

import (
	"cmp"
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
	sup := deploycmd.Sup(c.Session)
	return []*cobra.Command{
		detach(sup, "history"), detach(sup, "rollback"), detach(clustercmd.Nodes(c.Session), "drain"),
		c.supervisorOrChild("stop", "Stop a supervisor or a child"),
		c.restart(),
	}
}

// restart undoes stop for a supervisor as it does for a child.
func (c *command) restart() *cobra.Command {
	cmd := c.supervisorOrChild("restart", "Restart a supervisor's children, a replica set or one child")
	cmd.Long += "\n\nA stopped supervisor is resumed, as by \"sup resume\"."
	restart, resume := cmd.RunE, subcommand(deploycmd.Sup(c.Session), "resume")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 && !strings.Contains(args[0], "/") {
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

// supervisorOrChild returns a command that runs "sup VERB" or "children VERB", depending on
// whether its arguments name a child. It accepts the flags of both.
func (c *command) supervisorOrChild(verb, short string) *cobra.Command {
	forSup, forChild := subcommand(deploycmd.Sup(c.Session), verb), subcommand(childcmd.Children(c.Session), verb)
	target := func(args []string) *cobra.Command {
		if len(args) > 1 || len(args) == 1 && strings.Contains(args[0], "/") {
			return forChild
		}
		return forSup
	}
	cmd := &cobra.Command{
		Use: verb + " SUP [CHILD]", Short: short,
		Long: "With SUP, the same as \"sup " + verb + "\":\n" + cmp.Or(forSup.Long, forSup.Short+".") +
			"\n\nWith SUP/CHILD, the same as \"children " + verb + "\":\n" + cmp.Or(forChild.Long, forChild.Short+"."),
		Args: func(cmd *cobra.Command, args []string) error { return target(args).Args(cmd, args) },
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			to := target(args)
			cmd.Flags().Visit(func(given *pflag.Flag) {
				switch own := to.Flags().Lookup(given.Name); {
				case own == nil:
					err = session.Usagef("--%s does not apply to \"%s\"", given.Name, to.CommandPath())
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

// aliases are alternative names, by a command's name. "sup" has no rm: stopping a supervisor and
// purging its data are separate steps.
var aliases = map[string][]string{
	"list": {"ls"}, "ps": {"ls"}, "show": {"describe", "inspect"},
	"terminate": {"rm", "remove", "delete"}, "remove": {"rm", "delete"}, "delete": {"rm", "remove"}, "rm": {"remove", "delete"},
	"sup": {"supervisor", "supervisors"}, "children": {"child"}, "nodes": {"node"}, "servers": {"server"},
}

func addAliases(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		for _, alias := range aliases[cmd.Name()] {
			if !slices.Contains(names(parent), alias) {
				cmd.Aliases = append(cmd.Aliases, alias)
			}
		}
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
	case "show", "info", "describe":
		return use + "sup show SUP, or children show SUP/CHILD"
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
		if parent.Name() == "children" {
			return use + "children stop SUP/CHILD"
		}
		return use + "children terminate SUP/CHILD to delete one child, or sup stop SUP to stop a whole supervisor"
	}
	return ""
}

// detach removes a command from its group, so that it can also be added to the root.
func detach(group *cobra.Command, name string) *cobra.Command {
	cmd := subcommand(group, name)
	group.RemoveCommand(cmd)
	return cmd
}
