package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/supnode/supnode/supervisor"
)

// namesChild lets commands whose arguments begin with SUP CHILD also accept SUP/CHILD.
func namesChild(cmds ...*cobra.Command) {
	for _, cmd := range cmds {
		words, check, run := len(strings.Fields(cmd.Use))-1, cmd.Args, cmd.RunE
		split := func(args []string) []string {
			if len(args) == words-1 {
				if k, ok := supervisor.Name(args[0]).Parent(); ok {
					return append([]string{string(k.Supervisor), string(k.Child)}, args[1:]...)
				}
			}
			return args
		}
		cmd.Args = func(cmd *cobra.Command, args []string) error { return check(cmd, split(args)) }
		cmd.RunE = func(cmd *cobra.Command, args []string) error { return run(cmd, split(args)) }
	}
}

// knowsChild lets read-only commands omit CHILD when the supervisor has only one.
func (c *command) knowsChild(cmds ...*cobra.Command) {
	for _, cmd := range cmds {
		check, run := cmd.Args, cmd.RunE
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && args[0] != "" {
				return nil
			}
			return check(cmd, args)
		}
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && !strings.Contains(args[0], "/") {
				child, err := c.onlyChild(cmd.Context(), args[0])
				if err != nil {
					return err
				}
				args = append(args, child)
			}
			return run(cmd, args)
		}
	}
}

// onlyChild returns the supervisor's single current or ended child.
func (c *command) onlyChild(ctx context.Context, sup string) (string, error) {
	cl, err := c.cluster()
	if err != nil {
		return "", err
	}
	defer cl.Close()
	var page struct{ Children []supervisor.ChildInfo }
	if err := cl.Get(ctx, &page, nil, "v1", "supervisors", sup, "children"); err != nil {
		return "", err
	}
	if len(page.Children) == 0 {
		page.Children = c.ended(ctx, sup)
	}
	var ids []string
	for _, ch := range page.Children {
		if !slices.Contains(ids, string(ch.ID)) {
			ids = append(ids, string(ch.ID))
		}
	}
	switch len(ids) {
	case 0:
		return "", fmt.Errorf("%s has no children", sup)
	case 1:
		return ids[0], nil
	}
	return "", usagef("%s has several children; specify one, such as %s/%s", sup, sup, ids[0])
}

// elsewhere is what the words of other tools are here.
var elsewhere = map[string]string{
	"ps": "sup list", "ls": "sup list", "list": "sup list", "show": "sup show SUP", "info": "sup show SUP", "describe": "sup show SUP",
	"logs": "children logs SUP/CHILD", "log": "children logs SUP/CHILD", "tail": "children logs SUP/CHILD",
	"restart": "children restart SUP/CHILD or, for all of a supervisor, supnode sup restart SUP", "reload": "sup restart SUP", "update": "apply FILE", "up": "apply FILE", "deploy": "apply FILE", "scale": "apply FILE",
	"stop": "children stop SUP/CHILD or, for all of a supervisor and for good, supnode sup stop SUP",
	"kill": "children signal SUP/CHILD KILL", "signal": "children signal SUP/CHILD HUP",
	"down": "sup stop SUP", "delete": "sup stop SUP", "remove": "sup stop SUP", "rm": "sup stop SUP",
}
