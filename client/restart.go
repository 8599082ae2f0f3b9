package client

import (
	"context"

	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

// RestartNode has a node execute its installed binary and load its config file while its commands
// keep running, and waits until it has. The restart continues if ctx ends. If it fails, the error is
// a *supervisor.RestartFailedError.
func (c *Client) RestartNode(ctx context.Context, name supervisor.NodeName) error {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return err
	}
	started, err := c.StartRestart(ctx, name)
	if err != nil {
		return err
	}
	err = poll.Until(ctx, func() (bool, error) {
		now, err := c.Node(ctx, name)
		if err != nil {
			return false, err
		}
		return now.RestartFinished(started)
	})
	agents := httpclient.DependentAgents(nodes, name)
	if err != nil || len(agents) == 0 {
		return err
	}
	return poll.Until(ctx, func() (bool, error) {
		now, err := c.Nodes(ctx)
		if err != nil {
			return false, err
		}
		waiting, err := httpclient.AgentsResumed(name, agents, now)
		return waiting == "", err
	})
}

// StartRestart is like RestartNode, but returns the node's status once the restart has begun; see
// [supervisor.NodeInfo.RestartFinished].
func (c *Client) StartRestart(ctx context.Context, name supervisor.NodeName) (supervisor.NodeInfo, error) {
	r := post("nodes", string(name), "restart")
	if ttl := reqctx.NextLease(ctx); ttl > 0 {
		r = r.param("lease_ttl", ttl.String())
	}
	return fetch[supervisor.NodeInfo](ctx, c, r)
}
