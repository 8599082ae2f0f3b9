package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) restartNodes() *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use: "restart (NODE | --all)", Short: "Load a new binary or config file without restarting commands",
		Long: "The node executes the installed binary in place and loads its config file. Its commands keep\n" +
			"running, and its actors move to other nodes or restart. If the binary rejects the config, or the\n" +
			"other servers would have no quorum, the current process keeps serving.",
		Example: "  supnode nodes restart n1\n  supnode nodes restart --all",
		Args: func(cmd *cobra.Command, args []string) error {
			if all {
				return session.Takes()(cmd, args)
			}
			return session.Takes("NODE")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if all {
				return c.restartAllNodes(cmd.Context(), func(_ supervisor.NodeName, restart func() error) error { return restart() })
			}
			nodes, err := session.Fetch(cmd.Context(), c.Session, (*api.Client).Nodes)
			if err != nil {
				return err
			}
			r, err := c.restartNode(cmd.Context(), supervisor.NodeName(args[0]), nodes)
			if err != nil || !c.JSON() {
				return err
			}
			return session.WriteIndented(c.Out, r.Pages[0].Body)
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "restart every node in turn, the leader last, and stop at the first failure")
	return cmd
}

// restartNode restarts one node in place and shows its progress.
func (c *command) restartNode(
	ctx context.Context, name supervisor.NodeName, nodes []supervisor.NodeInfo,
) (r session.Result[supervisor.NodeInfo], err error) {
	began := time.Now()
	if !c.JSON() {
		fmt.Fprintf(c.Err, "%s: checking the installed binary and the config file\n", name)
	}
	started, err := session.Fetch(ctx, c.Session, session.With((*api.Client).StartRestart, name))
	if err != nil {
		return r, err
	}
	r, err = session.PollUntil(ctx, c.Session, c.Timeout, session.With((*api.Client).Node, name),
		func(n supervisor.NodeInfo) (string, error) {
			if finished, err := n.RestartFinished(started); finished {
				return "", err
			}
			return fmt.Sprintf("%s: %s", name, describeRestart(n)), nil
		})
	if agents := httpclient.DependentAgents(nodes, name); err == nil && len(agents) > 0 {
		_, err = session.PollUntil(ctx, c.Session, c.Timeout, (*api.Client).Nodes, func(now []supervisor.NodeInfo) (string, error) {
			return httpclient.AgentsResumed(name, agents, now)
		})
	}
	if err == nil && !c.JSON() {
		fmt.Fprintf(c.Out, "%s restarted in %s with version %s\n", name, time.Since(began).Round(100*time.Millisecond),
			eventline.Printable(r.Value.Restart.Version))
	}
	return r, err
}

// restartAllNodes lists the nodes again before each restart, because the leader may change. It leaves
// each restart to around, which can prepare the host.
func (c *command) restartAllNodes(ctx context.Context, around func(name supervisor.NodeName, restart func() error) error) error {
	handled := map[supervisor.NodeName]bool{}
	for {
		r, err := session.Send(ctx, c.Session, (*api.Client).Nodes)
		if err = cmp.Or(err, r.DecodeErr); err != nil {
			return err
		}
		todo := slices.DeleteFunc(slices.Clone(r.Value), func(n supervisor.NodeInfo) bool { return handled[n.Name] })
		if len(todo) == 0 {
			return c.PrintAnswer(r.Pages[0], func(httpclient.Answer) error { return nil })
		}
		order := []string{"agent", "follower", "leader"}
		slices.SortStableFunc(todo, func(a, b supervisor.NodeInfo) int { return slices.Index(order, a.Role) - slices.Index(order, b.Role) })
		next := todo[0]
		handled[next.Name] = true
		if isAbsent(next) {
			fmt.Fprintf(c.Err, "supnode: warning: skipped %s because its status is %s\n", next.Name, next.Status)
			continue
		}
		err = around(next.Name, func() error {
			_, err := c.restartNode(ctx, next.Name, r.Value)
			return err
		})
		if err != nil {
			var rest []supervisor.NodeName
			for _, n := range todo[1:] {
				rest = append(rest, n.Name)
			}
			if len(rest) > 0 {
				fmt.Fprintf(c.Err, "stopped before restarting %s\n", nodeList(rest))
			}
			return err
		}
	}
}

func isAbsent(n supervisor.NodeInfo) bool {
	return n.Status == string(fsm.MemberDown) || n.Status == string(fsm.MemberLeft)
}

// nodeStatus is the status of a node for display. The API reports a restart separately.
func nodeStatus(n supervisor.NodeInfo) string {
	if n.Restart != nil && !n.Restart.Status.Finished() {
		return "restarting"
	}
	return n.Status
}

// describeRestart describes a node's latest restart in place, or returns "".
func describeRestart(n supervisor.NodeInfo) string {
	r := n.Restart
	if r == nil {
		return ""
	}
	switch r.Status {
	case supervisor.RestartMovingActors:
		return "moving actors"
	case supervisor.RestartExecuting:
		return "starting version " + r.Version
	case supervisor.RestartDone:
		return "done, version " + r.Version
	}
	return fmt.Sprintf("%s: %s", r.Status, r.Reason)
}

func describeGuardian(n supervisor.NodeInfo) string {
	if n.Restart == nil || n.Restart.GuardianVersion == 0 {
		return ""
	}
	return fmt.Sprintf("keeps running across restarts in place, with the binary that started it (for cluster version %d)",
		n.Restart.GuardianVersion)
}
