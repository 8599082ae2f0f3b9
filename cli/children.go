package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// timeoutGrace lets the node's own timeout error, which names the cause, arrive before ours.
const timeoutGrace = 500 * time.Millisecond

func (c *command) children() *cobra.Command {
	now := false
	show := &cobra.Command{
		Use: "show SUP CHILD", Short: "Show a child's status, spec and last exit", Args: takes("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.showChild(cmd.Context(), args[0], args[1])
		},
	}
	terminate := &cobra.Command{
		Use: "terminate SUP CHILD", Short: "Stop a child and delete its spec, names and checkpoint", Args: takes("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.terminateChild(atOnce(cmd.Context(), now), args[0], args[1])
		},
	}
	restart := &cobra.Command{
		Use: "restart SUP CHILD", Short: "Restart a child without counting toward the restart intensity", Args: takes("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := cmd.Context(), func() {}
			if c.timeout > 0 {
				ctx, cancel = context.WithTimeout(ctx, c.timeout+timeoutGrace)
			}
			defer cancel()
			err := display(atOnce(ctx, now), c, action((*api.Client).RestartChild, childKey(args[0], args[1])), c.printChild)
			if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return fmt.Errorf("%s/%s did not restart within %s; the restart may still complete: supnode children show %s %s", args[0], args[1], c.timeout, args[0], args[1])
			}
			return err
		},
	}
	restart.Flags().DurationVar(&c.timeout, "timeout", 0, "how long to wait for a leader (default 10s) and for the child to start (default: no limit)")
	stop := &cobra.Command{
		Use: "stop SUP CHILD", Short: "Stop a child until it is restarted; nothing is deleted", Args: takes("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			op := action((*api.Client).StopChild, childKey(args[0], args[1]))
			return display(atOnce(cmd.Context(), now), c, op, func(ans httpclient.Answer) error {
				undo := "children restart"
				if ch := new(supervisor.ChildInfo); ans.Into(ch) == nil && ch.Schedule != nil {
					undo = "schedules resume"
				}
				_, err := fmt.Fprintf(c.Out, "%s/%s is stopped; to start it: supnode %s %[1]s %[2]s\n", args[0], args[1], undo)
				return err
			})
		},
	}
	for _, cmd := range []*cobra.Command{terminate, restart, stop} {
		addNowFlag(cmd, &now)
	}
	list, start, signal, logs := c.listChildren(), c.startChild(), c.signalChild(), c.logs()
	stop.Long = stop.Short + ".\nFor a replica set, stop all replicas."
	restart.Long = restart.Short + ".\nA replica set is restarted a few replicas at a time, unless it is stopped or --now is given."
	c.acceptsSet(stop, &now)
	c.acceptsSet(restart, &now)
	c.forEachReplica(signal)
	acceptChildPath(show, terminate, restart, stop, signal, logs)
	c.inferOnlyChild(show, logs)
	call, cast := c.call(aChild), c.cast(aChild)
	acceptChildPath(call, cast)
	call.Example = "  supnode children call pool w1 pool.process '{\"task\": 7}'\n  supnode children call pool w1 pool.stats --timeout 30s"
	cast.Example = "  supnode children cast pool w1 pool.reset"
	all := []*cobra.Command{list, show, start, stop, restart, terminate, signal, call, cast, logs}
	c.addClientFlags(all...)
	return group("children", "Manage children", append(all, c.checkpoints(), c.alarms())...)
}

// addNowFlag adds the --now flag.
func addNowFlag(cmd *cobra.Command, now *bool) {
	cmd.Flags().BoolVar(now, "now", false, "kill immediately, even if a graceful stop is in progress")
}

// atOnce applies --now to the stops requested with ctx.
func atOnce(ctx context.Context, now bool) context.Context {
	if now {
		return api.AtOnce(ctx)
	}
	return ctx
}

func (c *command) terminateChild(ctx context.Context, sup, id string) error {
	k := childKey(sup, id)
	err := display(ctx, c, action((*api.Client).TerminateChild, k), c.printsLine("%s is terminated", k))
	if isChildNotFound(err) {
		if replicas, _ := c.replicas(ctx, sup, id); len(replicas) > 0 {
			return fmt.Errorf("%w\n%s is a replica set; remove it from the manifest, or run supnode scale %[2]s 0", err, k)
		}
	}
	return err
}

// showChild prints a child, every replica of a set, or the record of a removed child.
func (c *command) showChild(ctx context.Context, sup, id string) error {
	err := display(ctx, c, with((*api.Client).Child, childKey(sup, id)), c.printChild)
	if !isChildNotFound(err) {
		return err
	}
	_, replicas, _ := c.members(ctx, childKey(sup, id))
	if len(replicas) == 0 && !c.isEmptySet(ctx, childKey(sup, id)) {
		if was, known := c.endedChild(ctx, sup, id); known {
			return errors.Join(c.printAnswer(was, c.printChild), err)
		}
		return err
	}
	if c.isJSON() {
		return c.printJSONList("children", replicas)
	}
	if len(replicas) == 0 {
		fmt.Fprintf(c.Out, "%s/%s is scaled to 0\n", sup, id)
	}
	for i, raw := range replicas {
		fmt.Fprint(c.Out, when(i > 0, "\n"))
		if err := c.printChild(httpclient.Answer{Body: raw}); err != nil {
			return err
		}
	}
	return nil
}

func (c *command) signalChild() *cobra.Command {
	return &cobra.Command{
		Use: "signal SUP CHILD SIGNAL", Short: "Send a signal, such as HUP, to a command's main process", Args: takes("SUP", "CHILD", "SIGNAL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			signal, err := supervisor.ParseSignal(args[2])
			if err != nil {
				return usagef("%w", err)
			}
			return display(cmd.Context(), c, func(cl *api.Client, ctx context.Context) (any, error) {
				return nil, cl.SignalChild(ctx, childKey(args[0], args[1]), string(signal))
			}, c.printsLine("%s/%s was sent %s", args[0], args[1], signal))
		},
	}
}

// ended returns the supervisor's recently removed children, or nil on any error.
func (c *command) ended(ctx context.Context, sup string) []supervisor.ChildInfo {
	cl, err := c.connect()
	if err != nil {
		return nil
	}
	children, _ := cl.ChildrenWithStatus(ctx, supervisor.Name(sup), supervisor.StatusEnded)
	return children
}

// endedChild returns the record of a removed child, or of the last replica of a removed set.
func (c *command) endedChild(ctx context.Context, sup, child string) (ans httpclient.Answer, known bool) {
	for _, ch := range c.ended(ctx, sup) {
		if string(ch.ID) == child || string(ch.ReplicaOf) == child {
			body, err := json.Marshal(ch)
			return httpclient.Answer{Body: body}, err == nil
		}
	}
	return ans, false
}

func isChildNotFound(err error) bool { return failedWith(err, supervisor.CodeChildNotFound) }

func childKey(sup, child string) supervisor.Key {
	return supervisor.Key{Supervisor: supervisor.Name(sup), Child: supervisor.ChildID(child)}
}

func childPath(sup, child string) []string {
	return []string{"v1", "supervisors", sup, "children", child}
}

func (c *command) listChildren() *cobra.Command {
	cmd := &cobra.Command{Use: "list [SUP]", Short: "List a supervisor's children in start order, or all children", Args: takesOptional("SUP")}
	filter := childFilterFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return c.printAllChildren(cmd.Context(), "", *filter)
		}
		filter.Supervisor = supervisor.Name(args[0])
		return c.printChildren(cmd.Context(), *filter)
	}
	return cmd
}

// printChildren lists the children of one supervisor.
func (c *command) printChildren(ctx context.Context, filter api.ChildFilter) error {
	return displayList(ctx, c, with((*api.Client).FindChildren, filter), "children", func(all []supervisor.ChildInfo) error {
		if len(all) == 0 {
			c.warnOfUnknownNode(ctx, filter.Node)
		}
		return table(c.Out, childTable(all))
	})
}

// childTable returns the heading and the rows for the children of one supervisor.
func childTable(all []supervisor.ChildInfo) [][]string {
	rows := [][]string{{"ID", "STATUS", "NODE", "INCARNATION", "RESTARTS", "RESTART", "LAST EXIT, OR WHY PENDING"}}
	for _, ch := range all {
		rows = append(rows, []string{string(ch.ID), string(ch.Status), string(ch.Node), token(ch), fmt.Sprint(ch.RestartCount - ch.PlannedRestarts),
			string(ch.Restart), cmp.Or(waitLine(ch), malfunction(ch), exitLine(ch))})
	}
	return rows
}

func (c *command) printChild(ans httpclient.Answer) error {
	var ch supervisor.ChildInfo
	if err := ans.Into(&ch); err != nil {
		return err
	}
	return pairs(c.Out, childFields(ch))
}

// childFields returns the names and values of a child's status and spec.
func childFields(ch supervisor.ChildInfo) [][2]string {
	started := ""
	if ch.StartedAt != nil {
		started = clock(*ch.StartedAt)
	}
	retry := ""
	if ch.RetryAt != nil {
		retry = clock(*ch.RetryAt)
	}
	exit, output := lastExit(ch), ""
	if ch.LastExit != nil {
		exit += " at " + clock(ch.LastExit.At)
		output = ch.LastExit.Output
	}
	return [][2]string{
		{"child", string(ch.Supervisor) + "/" + string(ch.ID)},
		{"type", string(ch.Type)},
		{"status", string(ch.Status)},
		{"reason", cmp.Or(ch.PendingReason, malfunction(ch))},
		{"next start", retry},
		{"node", string(ch.Node)},
		{"pid", when(ch.PID != 0, fmt.Sprint(ch.PID))},
		{"incarnation", token(ch)},
		{"behavior", ch.Behavior},
		{"image", string(imageOf(ch))},
		{"args", args(ch.Args)},
		{"restart", string(ch.Restart)},
		{"selector", selector(ch.Selector)},
		{"schedule", describeSchedule(ch.Schedule)},
		{"on disconnect", onDisconnect(ch)},
		{"requires", tags(ch.Require)},
		{"names", strings.Join(ch.Names, " ")},
		{"secrets", tags(ch.Secrets)},
		{"replica of", string(ch.ReplicaOf) + when(ch.PerNode, " (per node)")},
		{"port", when(ch.Port != 0, fmt.Sprint(ch.Port))},
		{"publish", describePublish(ch.Publish)},
		{"route", describeRoute(ch.Route)},
		{"labels", tags(ch.Labels)},
		{"aliases", strings.Join(ch.Aliases, " ")},
		{"after", joinIDs(ch.After)},
		{"update", updatePolicy(ch.Update)},
		{"max per node", when(ch.MaxPerNode != 0, fmt.Sprint(ch.MaxPerNode))},
		{"reserve", describeReserve(ch.Reserve)},
		{"significant", when(ch.Significant, "yes")},
		{"shutdown timeout", ch.ShutdownTimeout.String()},
		{"init timeout", when(ch.InitTimeout != 0, ch.InitTimeout.String())},
		{"backoff", backoff(ch.Backoff)},
		{"restarts", fmt.Sprint(ch.RestartCount) + when(ch.PlannedRestarts > 0, fmt.Sprintf(" (%d planned)", ch.PlannedRestarts))},
		{"started", started},
		{"last exit", exit},
		{"last output", output},
	}
}

func backoff(b *supervisor.Backoff) string {
	if b == nil {
		return ""
	}
	return fmt.Sprintf("%s, factor %g, max %s, %g%% jitter, reset after %s", b.Initial, b.Factor, b.Max, 100*b.Jitter, b.ResetAfter)
}

// when returns text if the condition holds, and "" otherwise.
func when(holds bool, text string) string {
	if !holds {
		return ""
	}
	return text
}

// unescaped undoes encoding/json's HTML escaping.
var unescaped = strings.NewReplacer(`\\`, `\\`, `\u0026`, "&", `\u003c`, "<", `\u003e`, ">")

// args formats a child's arguments on one line.
func args(values []json.RawMessage) string {
	text := make([]string, len(values))
	for i, v := range values {
		text[i] = unescaped.Replace(string(v))
	}
	return strings.Join(text, " ")
}

// malfunction describes a problem that a child's status does not show.
func malfunction(ch supervisor.ChildInfo) string {
	if ch.Unready != "" {
		return "unready: " + ch.Unready
	}
	if !ch.Hanging {
		return ""
	}
	return "hanging: the child was stopped but its code is still running"
}

func token(ch supervisor.ChildInfo) string {
	if ch.Incarnation == 0 {
		return ""
	}
	return fmt.Sprint(ch.Incarnation)
}

func lastExit(ch supervisor.ChildInfo) string {
	switch e := ch.LastExit; {
	case e == nil:
		return ""
	case e.Detail == "":
		return string(e.Reason)
	default:
		return fmt.Sprintf("%s (%s)", e.Reason, e.Detail)
	}
}
