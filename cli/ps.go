package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) ps() *cobra.Command {
	cmd := &cobra.Command{Use: "ps [SUP]", Short: "List all children, or those in one supervisor's tree", Args: optional("SUP")}
	filter := childFilterFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return c.printAllChildren(cmd.Context(), strings.Join(args, ""), filter())
	}
	c.addClientFlags(cmd)
	return cmd
}

// optional accepts the named argument or none.
func optional(argument string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return takes(argument)(cmd, args)
	}
}

// childFilterFlags adds --node and --status, and returns a function that builds their query.
func childFilterFlags(cmd *cobra.Command) func() url.Values {
	var node, status string
	cmd.Flags().StringVar(&node, "node", "", "only children on this node")
	states := []string{"pending", "starting", "running", "stopping", "restarting", "backoff", "disconnected", "passive", "idle", "exited", "stopped", "ended"}
	choose(cmd, &status, "status", "", "only children that are "+oneOf(states)+" (the last 100 removed children)", states...)
	return func() url.Values {
		query := url.Values{}
		for k, v := range map[string]string{"node": node, "status": status} {
			if v != "" {
				query.Set(k, v)
			}
		}
		return query
	}
}

// printAllChildren lists the children in the tree of root, or in the whole cluster if root is empty.
func (c *command) printAllChildren(ctx context.Context, root string, query url.Values) error {
	inTree := func(n supervisor.Name) bool { return root == "" || strings.HasPrefix(string(n)+"/", root+"/") }
	sups, err := c.listSupervisors(ctx)
	if err != nil {
		return err
	}
	path := []string{"v1", "children"}
	matches := 0
	for _, s := range sups {
		if !inTree(s.Name) {
			continue
		}
		matches++
		if s.Reason == supervisor.ReasonMaxRestartsExceeded && c.output == "table" { // it has no children to list
			fmt.Fprintf(c.Err, "warning: %s stopped after too many restarts; see supnode sup show %[1]s\n", s.Name)
		}
	}
	selected := func(ch supervisor.ChildInfo) bool { return inTree(ch.Supervisor) }
	if k, nested := supervisor.Name(root).Parent(); nested && matches == 0 { // a child or a replica set
		selected = func(ch supervisor.ChildInfo) bool { return ch.ID == k.Child || ch.ReplicaOf == k.Child }
		path = []string{"v1", "supervisors", string(k.Supervisor), "children"}
	} else if root != "" && (matches <= 1 || query.Get("status") == string(supervisor.StatusEnded)) {
		path = []string{"v1", "supervisors", root, "children"}
	}
	mustExist := root != "" && matches == 0 && len(query) == 0
	all, err := c.pages(ctx, "children", query, path...)
	if err != nil {
		return err
	}
	listed := []json.RawMessage{}
	rows := [][]string{{"CHILD", "STATUS", "NODE", "PID", "UPTIME", "RESTARTS", "DETAIL"}}
	for _, raw := range all {
		var ch supervisor.ChildInfo
		if err := json.Unmarshal(raw, &ch); err != nil {
			return fmt.Errorf("decode response: %w", err)
		}
		// A running nested supervisor is represented by its children.
		if selected(ch) && (ch.Type != supervisor.TypeSupervisor || ch.Status != supervisor.StatusRunning) {
			listed, rows = append(listed, raw), append(rows, psRow(ch))
		}
	}
	if mustExist && len(listed) == 0 {
		return fmt.Errorf("there is no supervisor, replica set or child %q", root)
	}
	if c.output == "table" {
		return table(c.Out, rows)
	}
	body, err := json.Marshal(map[string]any{"children": listed, "next": ""})
	if err != nil {
		return err
	}
	return writeIndented(c.Out, body)
}

func psRow(ch supervisor.ChildInfo) []string {
	uptime := ""
	if ch.Status == supervisor.StatusRunning && ch.StartedAt != nil {
		uptime = max(0, time.Since(*ch.StartedAt)).Round(time.Second).String()
	}
	return []string{
		string(ch.Supervisor) + "/" + string(ch.ID), string(ch.Status), string(ch.Node),
		when(ch.PID != 0, fmt.Sprint(ch.PID)), uptime, fmt.Sprint(ch.RestartCount),
		cmp.Or(ch.PendingReason, hanging(ch), when(ch.LastExit != nil, "last exit: "+elide(lastExit(ch)))),
	}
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
