package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) ps() *cobra.Command {
	cmd := &cobra.Command{Use: "ps [SUP]", Short: "List all children, or those in one supervisor's tree", Args: takesOptional("SUP")}
	cmd.Long = cmd.Short + ".\n\n" +
		"RESTARTS counts the restarts after a failure of the child or its node, but no deploys, moves or\n" +
		"requested restarts. VERSION is the image or the bundle."
	filter := childFilterFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return c.printAllChildren(cmd.Context(), strings.Join(args, ""), *filter)
	}
	c.addClientFlags(cmd)
	return cmd
}

// childFilterFlags adds --node and --status, and returns the filter that they set.
func childFilterFlags(cmd *cobra.Command) *api.ChildFilter {
	f := &api.ChildFilter{}
	cmd.Flags().StringVar((*string)(&f.Node), "node", "", "only children on this node")
	states := []string{"pending", "starting", "running", "stopping", "restarting", "backoff", "disconnected", "passive", "idle", "exited", "stopped", "ended"}
	choose(cmd, (*string)(&f.Status), "status", "", "only children that are "+oneOf(states)+" (the last 100 removed children)", states...)
	return f
}

// warnOfUnknownNode explains a list that is empty because --node names no member.
func (c *command) warnOfUnknownNode(ctx context.Context, node supervisor.NodeName) {
	if node == "" {
		return
	}
	if _, err := fetch(ctx, c, with((*api.Client).Node, node)); failedWith(err, supervisor.CodeNodeNotFound) {
		fmt.Fprintf(c.Err, "warning: there is no node %q; see supnode nodes list\n", node)
	}
}

// selectChildren lists the children that match filter and keep, both decoded and as received.
func (c *command) selectChildren(
	ctx context.Context, filter api.ChildFilter, keep func(supervisor.ChildInfo) bool,
) (children []supervisor.ChildInfo, raw []json.RawMessage, err error) {
	r, err := send(ctx, c, with((*api.Client).FindChildren, filter))
	if err = cmp.Or(err, r.decodeErr); err != nil {
		return nil, nil, err
	}
	items, err := r.items("children")
	raw = items[:0]
	for i, item := range items {
		if keep(r.value[i]) {
			children, raw = append(children, r.value[i]), append(raw, item)
		}
	}
	return children, raw, err
}

// printAllChildren lists the children in the tree of root, or in the whole cluster if root is empty.
func (c *command) printAllChildren(ctx context.Context, root string, filter api.ChildFilter) error {
	if err := checkPath(root); err != nil {
		return err
	}
	inTree := func(n supervisor.Name) bool { return root == "" || strings.HasPrefix(string(n)+"/", root+"/") }
	sups, err := fetch(ctx, c, (*api.Client).Supervisors)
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
		case c.isJSON():
		case s.Reason == supervisor.ReasonMaxRestartsExceeded:
			fmt.Fprintf(c.Err, "warning: %s stopped after too many restarts; see supnode sup show %[1]s\n", s.Name)
		case s.Reason == supervisor.ReasonStepLimitExceeded:
			fmt.Fprintf(c.Err, "warning: %s was stopped because a bug in supnode kept it in a loop; see supnode sup show %[1]s\n", s.Name)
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
	children, raw, err := c.selectChildren(ctx, filter, func(ch supervisor.ChildInfo) bool {
		// A running nested supervisor is represented by its children.
		return selected(ch) && (ch.Type != supervisor.TypeSupervisor || ch.Status != supervisor.StatusRunning)
	})
	mustExist := root != "" && matches == 0 && filter.Node == "" && filter.Status == ""
	if err == nil && mustExist && len(children) == 0 {
		err = explainNoChildren(sups, root)
	}
	switch {
	case err != nil:
		return err
	case c.isJSON():
		return c.printJSONList("children", raw)
	case len(children) == 0:
		c.warnOfUnknownNode(ctx, filter.Node)
	}
	return table(c.Out, psTable(children, c.urlsOf(ctx, children)))
}

// psTable returns the heading and the rows of supnode ps.
func psTable(children []supervisor.ChildInfo, urlOf func(supervisor.ChildInfo) string) [][]string {
	rows := [][]string{{"CHILD", "STATUS", "NODE", "PID", "UPTIME", "RESTARTS", "READY", "DETAIL"}}
	for _, ch := range children {
		rows = append(rows, psRow(ch, urlOf(ch)))
	}
	if slices.ContainsFunc(children, func(ch supervisor.ChildInfo) bool { return versionOf(ch) != "" }) {
		column := len(rows[0]) - 1
		rows[0] = slices.Insert(rows[0], column, "VERSION")
		for i, ch := range children {
			rows[i+1] = slices.Insert(rows[i+1], column, versionOf(ch))
		}
	}
	return rows
}

// explainNoChildren returns the error for a path that matches no child, or nil for an empty set.
func explainNoChildren(sups []supervisor.Info, path string) error {
	k, _ := supervisor.Name(path).Parent()
	for _, s := range sups {
		switch {
		case s.Name != k.Supervisor:
		case hasEmptySet(s, k.Child):
			return nil
		case s.Status == supervisor.StatusStopped:
			return fmt.Errorf("cannot list %s: %s is stopped", path, s.Name)
		}
	}
	return fmt.Errorf("there is no supervisor, replica set or child %q", path)
}

func psRow(ch supervisor.ChildInfo, url string) []string {
	uptime := ""
	if ch.Status == supervisor.StatusRunning && ch.StartedAt != nil {
		uptime = max(0, time.Since(*ch.StartedAt)).Round(time.Second).String()
	}
	return []string{
		string(ch.Supervisor) + "/" + string(ch.ID), string(ch.Status), string(ch.Node),
		when(ch.PID != 0, fmt.Sprint(ch.PID)), uptime, fmt.Sprint(ch.RestartCount - ch.PlannedRestarts), readiness(ch),
		cmp.Or(waitLine(ch), malfunction(ch), when(exitIsNotable(ch), "last exit: "+elide(exitLine(ch))),
			url, when(len(ch.Publish) > 0, "published at "+ch.Publish.String())),
	}
}

// waitLine says why a child waits. The reason for a slow start must not hide the failure of the previous one.
func waitLine(ch supervisor.ChildInfo) string {
	if ch.PendingReason != "" && ch.Node != "" && ch.LastExit != nil && ch.LastExit.Reason != supervisor.ExitShutdown {
		return ch.PendingReason + "; last exit: " + elide(exitLine(ch))
	}
	return ch.PendingReason
}

// readiness is empty for a child that is not meant to run now.
func readiness(ch supervisor.ChildInfo) string {
	switch ch.Status {
	case supervisor.StatusExited, supervisor.StatusStopped, supervisor.StatusEnded, supervisor.StatusIdle, supervisor.StatusPassive:
		return ""
	case supervisor.StatusDisconnected:
		return "unknown"
	}
	return cmp.Or(when(ch.Status == supervisor.StatusRunning && ch.Unready == "", "yes"), "no")
}

// versionOf abbreviates the image of a command, or else its bundle.
func versionOf(ch supervisor.ChildInfo) string {
	if ch.Behavior != supervisor.ExecBehavior {
		return ""
	}
	command, _ := supervisor.ParseExecArgs(ch.Args)
	return cmp.Or(command.Image.Short(), command.Bundle.Short())
}

// exitIsNotable is false once a child runs again after an orderly stop, such as that of a deploy.
func exitIsNotable(ch supervisor.ChildInfo) bool {
	return ch.LastExit != nil && (ch.Status != supervisor.StatusRunning || ch.LastExit.Reason != supervisor.ExitShutdown)
}

// exitLine is lastExit for a table. The last lines of a command's output must stay visible.
func exitLine(ch supervisor.ChildInfo) string {
	if ch.Behavior != supervisor.ExecBehavior {
		return lastExit(ch)
	}
	return strings.ReplaceAll(lastExit(ch), "\n", "; ")
}

// elide shortens an exit detail for a table. The status is at its start, and the program's last
// output, which usually names the cause, is at its end.
func elide(detail string) string {
	const head, tail = 60, 140
	if r := []rune(detail); len(r) > head+tail {
		return string(r[:head]) + "…" + string(r[len(r)-tail:])
	}
	return detail
}
