package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"
	"github.com/supnode/supnode/cli/client"
	"github.com/supnode/supnode/supervisor"
)

// names are the commands about global names (S43).
func (c *command) names() *cobra.Command {
	list := &cobra.Command{
		Use: "list", Short: "List global names", Args: takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := c.pages(cmd.Context(), "names", url.Values{}, "v1", "names")
			if err != nil {
				return err
			}
			body, err := json.Marshal(map[string]any{"names": all, "next": ""})
			if err != nil {
				return err
			}
			return c.printAnswer(client.Answer{Body: body}, c.printNames)
		},
	}
	get := &cobra.Command{
		Use: "get NAME", Short: "Resolve a name to its child and node", Args: takes("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.show(cmd.Context(), client.Request{Method: http.MethodGet, Path: aName.path(args)}, c.printName)
		},
	}
	put := &cobra.Command{
		Use: "put NAME SUP CHILD", Short: "Register a unique name for a child", Args: takes("NAME", "SUP", "CHILD"),
		Long: "Register a unique name for a child. The name follows the child until the child is removed.\n" +
			"If a manifest manages the child, add the name to its names field too, or the next apply\n" +
			"removes it.",
		RunE: func(cmd *cobra.Command, args []string) error {
			body, err := json.Marshal(map[string]string{"supervisor": args[1], "child": args[2]})
			if err != nil {
				return err
			}
			return c.show(cmd.Context(), client.Request{Method: http.MethodPut, Path: aName.path(args), Body: body}, c.printName)
		},
	}
	remove := &cobra.Command{
		Use: "delete NAME", Short: "Unregister a name; the child keeps running", Args: takes("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.show(cmd.Context(), client.Request{Method: http.MethodDelete, Path: aName.path(args)}, c.printsLine("name %s unregistered", args[0]))
		},
	}
	call, cast := c.call(aName), c.cast(aName)
	all := []*cobra.Command{list, get, put, remove, call, cast}
	c.addClientFlags(all...)
	return group("names", "Manage global names of children", all...)
}

func (c *command) printNames(ans client.Answer) error {
	var l struct{ Names []supervisor.NameInfo }
	if err := ans.Into(&l); err != nil {
		return err
	}
	rows := [][]string{{"NAME", "CHILD", "STATUS", "NODE"}}
	for _, n := range l.Names {
		rows = append(rows, []string{n.Name, string(n.Supervisor) + "/" + string(n.Child), string(n.Status), string(n.Node)})
	}
	return table(c.Out, rows)
}

func (c *command) printName(ans client.Answer) error {
	var n supervisor.NameInfo
	if err := ans.Into(&n); err != nil {
		return err
	}
	where := orElse(string(n.Status), "not running")
	if n.Node != "" {
		where += " on " + string(n.Node)
	}
	_, err := fmt.Fprintf(c.Out, "%s is %s/%s, %s\n", n.Name, n.Supervisor, n.Child, where)
	return err
}
