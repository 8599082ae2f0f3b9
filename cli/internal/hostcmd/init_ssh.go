package hostcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/cli/internal/provision"
	"github.com/supnode/supnode/cli/internal/remote"
	"github.com/supnode/supnode/cli/internal/session"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/supervisor"
)

// joinTimeout limits the wait for started nodes to join the cluster.
const joinTimeout = 2 * time.Minute

// setUpHosts starts the nodes of a written plan, and waits until the cluster of a context lists them.
func (c *command) setUpHosts(ctx context.Context, plan *provision.Plan, targets []*remote.Target, contextName string) error {
	fmt.Fprintln(c.Out, "Setting up the hosts.")
	if err := remote.Each(targets, func(t *remote.Target) error { return t.Setup(ctx) }); err != nil {
		return err
	}
	fmt.Fprintln(c.Out, "Checking their ports.")
	if err := remote.Each(targets, func(t *remote.Target) error { return t.CheckPorts(ctx, targets, plan.IsServer(t.Name)) }); err != nil {
		return err
	}
	if err := remote.Each(targets, func(t *remote.Target) error { return t.CheckWebPorts(ctx) }); err != nil {
		fmt.Fprintf(c.Err, "supnode: warning: %v\n", err)
	}
	cluster := session.ForContext(c.IO, contextName, joinTimeout)
	defer cluster.Close()
	_, err := session.PollUntil(ctx, cluster, joinTimeout, (*api.Client).Nodes, func(nodes []supervisor.NodeInfo) (string, error) {
		for _, t := range targets {
			joined := func(n supervisor.NodeInfo) bool {
				return n.Name == t.Name && (n.Status == "up" || n.Status == "draining")
			}
			if !slices.ContainsFunc(nodes, joined) {
				return fmt.Sprintf("waiting for %s to join", t.Name), nil
			}
		}
		return "", nil
	})
	if session.FailedWith(err, supervisor.CodeUnauthorized) {
		return fmt.Errorf("the nodes have started, but refuse the saved token; save a valid one with \"supnode context add %s --replace\"", contextName)
	} else if err != nil {
		return fmt.Errorf("%w; \"systemctl status supnode\" on a host shows what its node waits for", err)
	}
	fmt.Fprintln(c.Out, "All nodes are up.")
	return nil
}
