package childcmd

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/lookup"
	"github.com/supnode/supnode/cli/internal/rollout"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// timeoutGrace lets the node's own timeout error, which names the cause, arrive before ours.
const timeoutGrace = 500 * time.Millisecond

func (c *command) children() *cobra.Command {
	now, yes := false, false
	show := &cobra.Command{
		Use: "show SUP CHILD", Short: "Show a child's status, spec and last exit", Args: session.Takes("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.showChild(cmd.Context(), args[0], args[1])
		},
	}
	terminate := &cobra.Command{
		Use: "terminate SUP CHILD", Short: "Stop a child and delete its spec, names and checkpoint", Args: session.Takes("SUP", "CHILD"),
		Long: "Stop a child and delete its spec, names and checkpoint. This also deletes the state that is\n" +
			"retained at its path, even if an apply has already removed the child. For a replica set\n" +
			"without replicas, it deletes the state that they have left.",
		RunE: func(cmd *cobra.Command, args []string) error {
			confirmed := yes || cmd.CalledAs() == "terminate" // that name says what it does, but rm is easily taken for a stop
			if !confirmed {
				if err := c.refuseIfStateful(cmd.Context(), session.ChildKey(args[0], args[1])); err != nil {
					return err
				}
			}
			return c.terminateChild(session.AtOnce(cmd.Context(), now), args[0], args[1], confirmed)
		},
	}
	restart := &cobra.Command{
		Use: "restart SUP CHILD", Short: "Restart a child without counting toward the restart intensity",
		Args: session.Takes("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := cmd.Context(), func() {}
			if c.Timeout > 0 {
				ctx, cancel = context.WithTimeout(ctx, c.Timeout+timeoutGrace)
			}
			defer cancel()
			op := rollout.Explained(c.Session, args[0], session.Action((*api.Client).RestartChild, session.ChildKey(args[0], args[1])))
			err := session.Display(session.AtOnce(ctx, now), c.Session, op, c.PrintChild)
			if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return fmt.Errorf("%s/%s did not restart within %s; the restart may still complete: supnode show %s %s",
					args[0], args[1], c.Timeout, args[0], args[1])
			}
			return err
		},
	}
	restart.Flags().DurationVar(&c.Timeout, "timeout", 0,
		"how long to wait for a leader (default 10s) and for the child to start (default: no limit)")
	stop := &cobra.Command{
		Use: "stop SUP CHILD", Short: "Stop a child until it is restarted; nothing is deleted", Args: session.Takes("SUP", "CHILD"),
		RunE: func(cmd *cobra.Command, args []string) error {
			op := rollout.Explained(c.Session, args[0], session.Action((*api.Client).StopChild, session.ChildKey(args[0], args[1])))
			return session.Display(session.AtOnce(cmd.Context(), now), c.Session, op, func(ans httpclient.Answer) error {
				undo := "restart"
				if ch := new(supervisor.ChildInfo); ans.Into(ch) == nil && ch.Schedule != nil {
					undo = "schedules resume"
				}
				_, err := fmt.Fprintf(c.Out, "%s/%s is stopped; to start it: supnode %s %[1]s %[2]s\n", args[0], args[1], undo)
				return err
			})
		},
	}
	for _, cmd := range []*cobra.Command{terminate, restart, stop} {
		session.AddNowFlag(cmd, &now)
	}
	session.AddYesFlag(terminate, &yes)
	list, signal := c.listChildren(), c.signalChild()
	stop.Long = stop.Short + ".\nFor a replica set, stop all replicas."
	restart.Long = restart.Short + ".\nA replica set is restarted a few replicas at a time, unless it is stopped or --now is given."
	c.acceptsSet(stop, &now)
	c.acceptsSet(restart, &now)
	lookup.ForEachReplica(c.Session, signal)
	session.AcceptChildPath(show, terminate, restart, stop, signal)
	lookup.InferOnlyChild(c.Session, show)
	call, cast := c.call(aChild), c.cast(aChild)
	session.AcceptChildPath(call, cast)
	acceptKey(show, terminate, restart, stop, call, cast)
	call.Example = "  supnode children call pool w1 pool.process '{\"task\": 7}'" +
		"\n  supnode children call pool w1 pool.stats --timeout 30s" +
		"\n  supnode children call counters --key ann@example.com add 1    # creates a missing key"
	cast.Example = "  supnode children cast pool w1 pool.reset"
	all := []*cobra.Command{list, show, stop, restart, terminate, signal, call, cast}
	c.AddClientFlags(all...)
	group := session.Group("children", "Manage children", append(all, c.checkpoints(), c.alarms())...)
	group.Long = "Manage children.\nThe everyday commands are at the top level: ps, show, logs, stop, restart and rm."
	return group
}

// refuseIfStateful asks for a confirmation if there is saved state at or below the path k.
func (c *command) refuseIfStateful(ctx context.Context, k supervisor.Key) error {
	top, below, _ := strings.Cut(k.String(), "/")
	var info supervisor.Info
	err := c.Get(ctx, &info, url.Values{"brief": {"true"}, "state_of": {below}}, "v1", "supervisors", top)
	switch {
	case session.FailedWith(err, supervisor.CodeSupervisorNotFound):
		return nil
	case err == nil && info.HasState:
		return session.UnconfirmedDeletion(k)
	}
	return err
}

func (c *command) terminateChild(ctx context.Context, sup, id string, confirmed bool) error {
	k := session.ChildKey(sup, id)
	op := rollout.Explained(c.Session, sup, session.Action((*api.Client).TerminateChild, k))
	err := session.Display(ctx, c.Session, op, c.LinePrinter("%s is terminated", k))
	if !session.IsChildNotFound(err) {
		return err
	}
	if replicas, _ := lookup.Replicas(ctx, c.Session, sup, id); len(replicas) > 0 {
		return fmt.Errorf("%w\n%s is a replica set; remove it from the manifest, or run supnode scale %[2]s 0", err, k)
	}
	retained, _ := c.retainedReplicas(ctx, k) // err explains more than a failure here would
	switch {
	case len(retained) == 0:
		return err
	case !confirmed:
		return session.UnconfirmedDeletion(k)
	}
	return c.deleteRetainedReplicas(ctx, k, retained)
}

// showChild prints a child, every replica of a set, or the record of a removed child.
func (c *command) showChild(ctx context.Context, sup, id string) error {
	err := session.Display(ctx, c.Session, session.With((*api.Client).Child, session.ChildKey(sup, id)), c.PrintChild)
	if !session.IsChildNotFound(err) {
		return err
	}
	_, replicas, _ := lookup.Members(ctx, c.Session, session.ChildKey(sup, id))
	if len(replicas) == 0 && !lookup.IsEmptySet(ctx, c.Session, session.ChildKey(sup, id)) {
		if was, known := lookup.EndedChild(ctx, c.Session, sup, id); known {
			return errors.Join(c.PrintAnswer(was, c.PrintChild), err)
		}
		return err
	}
	if c.JSON() {
		return c.PrintJSONList("children", replicas)
	}
	if len(replicas) == 0 {
		fmt.Fprintf(c.Out, "%s/%s is scaled to 0\n", sup, id)
	}
	for i, raw := range replicas {
		fmt.Fprint(c.Out, describe.When(i > 0, "\n"))
		if err := c.PrintChild(httpclient.Answer{Body: raw}); err != nil {
			return err
		}
	}
	return nil
}

func (c *command) signalChild() *cobra.Command {
	return &cobra.Command{
		Use: "signal SUP CHILD SIGNAL", Short: "Send a signal, such as HUP, to a command's main process",
		Args: session.Takes("SUP", "CHILD", "SIGNAL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			signal, err := supervisor.ParseSignal(args[2])
			if err != nil {
				return session.Usagef("%w", err)
			}
			return session.Display(cmd.Context(), c.Session, func(cl *api.Client, ctx context.Context) (any, error) {
				return nil, cl.SignalChild(ctx, session.ChildKey(args[0], args[1]), string(signal))
			}, c.LinePrinter("%s/%s was sent %s", args[0], args[1], signal))
		},
	}
}

func (c *command) listChildren() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [SUP]", Short: "List a supervisor's children in start order, or all children",
		Args: session.TakesOptional("SUP"),
	}
	filter := childFilterFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return c.printAllChildren(cmd.Context(), "", *filter)
		}
		filter.Supervisor = supervisor.Name(args[0])
		return c.PrintChildren(cmd.Context(), *filter)
	}
	return cmd
}
