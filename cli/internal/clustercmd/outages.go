package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

func (c *command) releaseNode() *cobra.Command {
	return &cobra.Command{
		Use: "release NODE", Short: "Declare a down node's commands dead so that they restart elsewhere",
		Long: "Commands with on_disconnect: keep wait for their node while it is down. Release the node only\n" +
			"after making sure that its host is powered off or that supnode is stopped there. Otherwise\n" +
			"those commands run twice until the node reconnects.",
		Args: session.Takes("NODE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			release := httpclient.Request{Method: http.MethodPost, Path: []string{"v1", "nodes", args[0], "release"}}
			return c.Show(cmd.Context(), release, c.LinePrinter("%s released", args[0]))
		},
	}
}

func (c *command) clusterShutdown() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use: "shutdown --yes", Short: "Stop all children before a planned outage",
		Long: "Stop every child gracefully, in stop order, and wait until all have stopped. The hosts can then\n" +
			"be stopped in any order. Children start again when supnode is restarted on the nodes.",
		Args: session.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !yes {
				return session.Usagef("this stops every child in the cluster until supnode is restarted; add --yes to confirm")
			}
			_, err := c.Do(cmd.Context(), httpclient.Request{Method: http.MethodPost, Path: []string{"v1", "cluster", "shutdown"}})
			if err != nil {
				return err
			}
			return c.awaitShutdown(cmd.Context())
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that all children are to be stopped")
	return cmd
}

// awaitShutdown polls the nodes until none is leaving any more.
func (c *command) awaitShutdown(ctx context.Context) error {
	for shown := 0; ; {
		r, err := session.Send(ctx, c.Session, (*api.Client).Nodes)
		if err = cmp.Or(err, r.DecodeErr); err != nil {
			return err
		}
		var leaving, unreachable []supervisor.NodeName
		for _, n := range r.Value {
			switch status := fsm.NodeStatus(n.Status); {
			case status == fsm.MemberUp:
				return fmt.Errorf("node %s joined during the shutdown and accepts children; run the command again", n.Name)
			case status == fsm.MemberDraining:
				leaving = append(leaving, n.Name)
			case n.ChildCount+len(n.Orphans) > 0:
				unreachable = append(unreachable, n.Name)
			}
		}
		switch {
		case len(leaving) == 0 && len(unreachable) > 0:
			return fmt.Errorf("all reachable children have stopped, but commands with on_disconnect: keep may still be "+
				"running on %s; stop supnode there", nodeList(unreachable))
		case len(leaving) == 0:
			return c.PrintAnswer(r.Pages[0], c.LinePrinter("all children have stopped; you can now stop the hosts in any order"))
		case len(leaving) != shown:
			shown = len(leaving)
			fmt.Fprintf(c.Err, "waiting for %s\n", nodeList(leaving))
		}
		if !poll.Sleep(ctx, session.PollInterval) {
			return ctx.Err()
		}
	}
}

func orphans(n supervisor.NodeInfo) (lines [][2]string) {
	for _, o := range n.Orphans {
		lines = append(lines, [2]string{"orphan", fmt.Sprintf("%s/%s (may still be running)", o.Supervisor, o.Child)})
	}
	return lines
}
