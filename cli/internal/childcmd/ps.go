package childcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) ps() *cobra.Command {
	cmd := &cobra.Command{
		Use: "ps [SUP[/CHILD]]", Short: "List all children, or those in one supervisor's tree",
		Args: session.TakesOptional("SUP"),
	}
	cmd.Long = cmd.Short + ".\n\n" +
		"RESTARTS counts the restarts after a failure of the child or its node, but no deploys, moves or\n" +
		"requested restarts. VERSION is the image or the bundle."
	filter := childFilterFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return c.printAllChildren(cmd.Context(), strings.Join(args, ""), *filter)
	}
	c.AddClientFlags(cmd)
	return cmd
}

// childFilterFlags adds --node and --status, and returns the filter that they set.
func childFilterFlags(cmd *cobra.Command) *api.ChildFilter {
	f := &api.ChildFilter{}
	cmd.Flags().StringVar((*string)(&f.Node), "node", "", "only children on this node")
	states := []string{
		"pending", "starting", "running", "stopping", "restarting", "backoff",
		"disconnected", "passive", "idle", "exited", "stopped", "ended",
	}
	session.AddChoiceFlag(cmd, (*string)(&f.Status), "status", "",
		"only children that are "+session.OneOf(states)+" (the last 100 removed children)", states...)
	return f
}

// printAllChildren lists the children in the tree of root, or in the whole cluster if root is empty.
func (c *command) printAllChildren(ctx context.Context, root string, filter api.ChildFilter) error {
	if err := session.CheckPath(root); err != nil {
		return err
	}
	inTree := func(n supervisor.Name) bool { return root == "" || strings.HasPrefix(string(n)+"/", root+"/") }
	sups, whole, err := c.supervisorsAround(ctx, supervisor.Name(root))
	if err != nil {
		return err
	}
	matches := 0
	for _, s := range sups {
		if !inTree(s.Name) {
			continue
		}
		matches++
		switch { // a stopped supervisor has no children to list
		case c.JSON():
		case s.Reason == supervisor.ReasonMaxRestartsExceeded:
			fmt.Fprintf(c.Err, "warning: %s stopped after too many restarts; see supnode show %[1]s\n", s.Name)
		case s.Reason == supervisor.ReasonStepLimitExceeded:
			fmt.Fprintf(c.Err, "warning: %s was stopped because a bug in supnode kept it in a loop; see supnode show %[1]s\n", s.Name)
		case s.Status == supervisor.StatusStopped && string(s.Name) == root:
			fmt.Fprintf(c.Err, "warning: %s is stopped\n", s.Name)
		}
	}
	selected := func(ch supervisor.ChildInfo) bool { return inTree(ch.Supervisor) }
	if k, nested := supervisor.Name(root).Parent(); nested && matches == 0 { // a child or a replica set
		selected = func(ch supervisor.ChildInfo) bool { return ch.ID == k.Child || ch.ReplicaOf == k.Child }
		filter.Supervisor = k.Supervisor
	} else if root != "" && (matches <= 1 || filter.Status == supervisor.StatusEnded) {
		filter.Supervisor = supervisor.Name(root)
	}
	listed := func(ch supervisor.ChildInfo) bool {
		// A running nested supervisor is represented by its children.
		return selected(ch) && (ch.Type != supervisor.TypeSupervisor || ch.Status != supervisor.StatusRunning)
	}
	var children []supervisor.ChildInfo
	var raw []json.RawMessage
	if filter.Supervisor != "" || whole {
		children, raw, err = lookup.Children(ctx, c.Session, filter, listed)
	} else {
		children, raw, err = c.childrenOfEach(ctx, sups, filter, listed)
	}
	mustExist := root != "" && matches == 0 && filter.Node == "" && filter.Status == ""
	if err == nil && mustExist && len(children) == 0 {
		err = explainNoChildren(sups, root)
	}
	switch {
	case err != nil:
		return err
	case c.JSON():
		return c.PrintJSONList("children", raw)
	case len(children) == 0:
		c.WarnOfUnknownNode(ctx, filter.Node)
	}
	return session.Table(c.Out, describe.PSTable(children, c.urlsOf(ctx, children)))
}

// explainNoChildren returns the error for a path that matches no child, or nil for an empty set.
func explainNoChildren(sups []supervisor.Info, path string) error {
	k, _ := supervisor.Name(path).Parent()
	for _, s := range sups {
		switch {
		case s.Name != k.Supervisor:
		case lookup.HasEmptySet(s, k.Child):
			return nil
		case s.Status == supervisor.StatusStopped:
			return fmt.Errorf("cannot list %s: %s is stopped", path, s.Name)
		}
	}
	return fmt.Errorf("there is no supervisor, replica set or child %q", path)
}

// urlsOf returns the URLs of the children that have a route.
func (c *command) urlsOf(ctx context.Context, children []supervisor.ChildInfo) func(supervisor.ChildInfo) string {
	urls := map[supervisor.Key]string{}
	if slices.ContainsFunc(children, func(ch supervisor.ChildInfo) bool { return ch.Route != nil }) {
		routes, _ := lookup.Routes(ctx, c.Session, commonApp(children))
		for _, r := range slices.Backward(routes) {
			urls[supervisor.Key{Supervisor: r.Supervisor, Child: r.Child}] = r.URL
		}
	}
	return func(ch supervisor.ChildInfo) string {
		return urls[supervisor.Key{Supervisor: ch.Supervisor, Child: cmp.Or(ch.ReplicaOf, ch.ID)}]
	}
}

// commonApp returns the top-level supervisor of some children, or "" if they have several.
func commonApp(children []supervisor.ChildInfo) supervisor.Name {
	var common string
	for _, ch := range children {
		app, _, _ := strings.Cut(string(ch.Supervisor), "/")
		if common != "" && app != common {
			return ""
		}
		common = app
	}
	return supervisor.Name(common)
}
