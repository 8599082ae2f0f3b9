package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// acceptChildPath lets commands whose arguments begin with SUP CHILD also accept SUP/CHILD.
func acceptChildPath(cmds ...*cobra.Command) {
	for _, cmd := range cmds {
		required, takesValue := strings.CutSuffix(cmd.Use, " [VALUE]")
		words, check, run := len(strings.Fields(required))-1, cmd.Args, cmd.RunE
		split := func(args []string) []string {
			// SUP may be a path too, so only the last argument tells a VALUE from a TYPE.
			if len(args) == words-1 || takesValue && len(args) == words && (args[words-1] == "-" || json.Valid([]byte(args[words-1]))) {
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

// checkPath rejects a path with an empty element, such as shop/$SET with SET unset.
func checkPath(path string) error {
	if path != "" && slices.Contains(strings.Split(path, "/"), "") {
		return usagef("invalid path %q: expected SUP or SUP/ID, with no empty element", path)
	}
	return nil
}

// inferOnlyChild lets read-only commands omit CHILD when the supervisor has only one.
func (c *command) inferOnlyChild(cmds ...*cobra.Command) {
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
				child, err := c.onlyChild(cmd.Context(), args[0], cmd.Name() == "logs" || cmd.Name() == "show")
				if errors.Is(err, errSeveralChildren) && cmd.Name() == "logs" {
					err = nil // the empty ID selects all of them
				}
				if err != nil {
					return err
				}
				args = append(args, child)
			}
			return run(cmd, args)
		}
	}
}

var errSeveralChildren = errors.New("several children")

// onlyChild returns the supervisor's single current or ended child. If sets is true, a replica
// set counts as one child.
func (c *command) onlyChild(ctx context.Context, sup string, sets bool) (string, error) {
	cl, err := c.cluster()
	if err != nil {
		return "", err
	}
	var page struct{ Children []supervisor.ChildInfo } // the first page is enough
	if err := cl.Get(ctx, &page, nil, "v1", "supervisors", sup, "children"); err != nil {
		return "", err
	}
	if len(page.Children) == 0 {
		page.Children = c.formerChildren(ctx, sup)
	}
	var ids []string
	for _, ch := range page.Children {
		if sets && ch.ReplicaOf != "" {
			ch.ID = ch.ReplicaOf
		}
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
	return "", usagef("%s has %w; specify one, such as %s/%s", sup, errSeveralChildren, sup, ids[0])
}

// formerChildren lists the ended workers and the sub-supervisors of a stopped supervisor.
func (c *command) formerChildren(ctx context.Context, sup string) []supervisor.ChildInfo {
	children := c.ended(ctx, sup)
	all, _ := fetch(ctx, c, (*api.Client).Supervisors)
	for _, s := range all {
		if k, nested := s.Name.Parent(); nested && string(k.Supervisor) == sup {
			children = append(children, supervisor.ChildInfo{ID: k.Child, Type: supervisor.TypeSupervisor})
		}
	}
	return children
}
