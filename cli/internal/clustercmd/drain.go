package clustercmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/supnode/supnode/cli/internal/describe"
	"github.com/supnode/supnode/cli/internal/eventline"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/supervisor"
)

// waitsForDrain adds --wait to the drain command.
func (c *command) waitsForDrain(cmd *cobra.Command) {
	run := cmd.RunE
	waits := cmd.Flags().Bool("wait", false, "wait, at most --timeout if given, until the children run elsewhere; fail if some cannot move")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*waits {
			return run(cmd, args)
		}
		return c.drainAndWait(cmd.Context(), supervisor.NodeName(args[0]))
	}
}

func (c *command) drainAndWait(ctx context.Context, node supervisor.NodeName) error {
	cl, err := c.Client()
	if err != nil {
		return err
	}
	moving, err := cl.FindChildren(ctx, api.ChildFilter{Node: node})
	if err == nil {
		err = cl.StartDrain(ctx, node)
	}
	if err != nil {
		return err
	}
	var last supervisor.NodeInfo
	defer func() { c.warnOfVolumes(last) }()
	r, err := session.PollUntil(ctx, c.Session, c.Timeout, session.With((*api.Client).Node, node),
		func(n supervisor.NodeInfo) (string, error) {
			last = n
			if waiting, err := notEmpty(n); waiting != "" || err != nil {
				return waiting, err
			}
			for ; len(moving) > 0; moving = moving[1:] {
				k := supervisor.Key{Supervisor: moving[0].Supervisor, Child: moving[0].ID}
				switch ch, err := cl.Child(ctx, k); {
				case moving[0].PerNode:
				case ch.Schedule != nil: // its run has ended, and the next one may have to wait for this node
				case err != nil && httpclient.Passing(err), ch.Status == supervisor.StatusStarting, ch.Status == supervisor.StatusRestarting:
					return fmt.Sprintf("%s: waiting for %s to start", node, k), nil
				case ch.Status == supervisor.StatusPending || ch.Status == supervisor.StatusBackoff:
					return "", fmt.Errorf("%s is empty, but %s is not running elsewhere (status: %s)", node, k, ch.Status)
				case ch.LastExit != nil && ch.LastExit.Leftovers != "":
					c.WarnOfLeftovers(k.String(), ch.LastExit.Leftovers)
				}
			}
			return "", nil
		})
	if err != nil {
		return err
	}
	return c.PrintAnswer(r.Pages[0], c.LinePrinter("%s is drained", node))
}

// warnOfVolumes names the data that a drain leaves on a node.
func (c *command) warnOfVolumes(n supervisor.NodeInfo) {
	if len(n.Volumes) > 0 {
		fmt.Fprintf(c.Err,
			"warning: a drain does not move volumes, and %s has the only current copy of %s; run `supnode volumes move` before you give up the host\n",
			n.Name, eventline.Printable(strings.Join(n.Volumes, ", ")))
	}
}

// maxStaying is the number of unmovable children that the API lists for a node.
const maxStaying = 100

func notEmpty(n supervisor.NodeInfo) (string, error) {
	n.ChildCount -= n.PerNodeCount
	switch {
	case !n.Drained:
		return "", fmt.Errorf("the drain of %s was undone", n.Name)
	case n.ChildCount == 0:
		return "", nil
	case len(n.Staying) < min(n.ChildCount, maxStaying):
		left := fmt.Sprintf("%s: %d left to move", n.Name, n.ChildCount-len(n.Staying))
		if n.Wait != nil {
			left += "; " + describe.Wait(*n.Wait)
		}
		return left, nil
	}
	var reasons strings.Builder
	for _, row := range staying(n) {
		reasons.WriteString("\n  " + eventline.Printable(row[1]))
	}
	return "", fmt.Errorf("%s still has children that cannot move:%s", n.Name, &reasons)
}
