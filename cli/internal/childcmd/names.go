package childcmd

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// names returns the commands that manage global names.
func (c *command) names() *cobra.Command {
	list := &cobra.Command{
		Use: "list", Short: "List global names", Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return session.DisplayList(cmd.Context(), c.Session, (*api.Client).Names, "names", c.printNames)
		},
	}
	get := &cobra.Command{
		Use: "get NAME", Short: "Resolve a name to its child and node", Args: session.Takes("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return session.Display(cmd.Context(), c.Session, session.With((*api.Client).Named, args[0]), session.Decoded(c.printName))
		},
	}
	put := &cobra.Command{
		Use: "put NAME SUP CHILD", Short: "Register a unique name for a child", Args: session.Takes("NAME", "SUP", "CHILD"),
		Long: "Register a unique name for a child. The name follows the child until the child is removed.\n" +
			"If a manifest manages the child, add the name to its names field too, or the next apply\n" +
			"removes it.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return session.Display(cmd.Context(), c.Session, func(cl *api.Client, ctx context.Context) (any, error) {
				return nil, cl.PutName(ctx, args[0], cl.Ref(supervisor.Name(args[1]), supervisor.ChildID(args[2])))
			}, session.Decoded(c.printName))
		},
	}
	remove := &cobra.Command{
		Use: "rm NAME", Short: "Unregister a name; the child keeps running", Args: session.Takes("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return session.Display(cmd.Context(), c.Session, session.Action((*api.Client).DeleteName, args[0]),
				c.LinePrinter("name %s unregistered", args[0]))
		},
	}
	call, cast := c.call(aName), c.cast(aName)
	all := []*cobra.Command{list, get, put, remove, call, cast}
	c.AddClientFlags(all...)
	return session.Group("names", "Manage global names of children", all...)
}

func (c *command) printNames(names []supervisor.NameInfo) error {
	rows := [][]string{{"NAME", "CHILD", "STATUS", "NODE"}}
	for _, n := range names {
		rows = append(rows, []string{n.Name, string(n.Supervisor) + "/" + string(n.Child), string(n.Status), string(n.Node)})
	}
	return session.Table(c.Out, rows)
}

func (c *command) printName(n supervisor.NameInfo) error {
	where := cmp.Or(string(n.Status), "not running")
	if n.Node != "" {
		where += " on " + string(n.Node)
	}
	_, err := fmt.Fprintf(c.Out, "%s is %s/%s, %s\n", n.Name, n.Supervisor, n.Child, where)
	return err
}
