package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

// Nodes lists the cluster's members by name.
func (c *Client) Nodes(ctx context.Context) ([]supervisor.NodeInfo, error) {
	return fetchAll[supervisor.NodeInfo](ctx, c, get("nodes"))
}

// Node returns the status of one member.
func (c *Client) Node(ctx context.Context, name supervisor.NodeName) (supervisor.NodeInfo, error) {
	return fetch[supervisor.NodeInfo](ctx, c, get("nodes", string(name)))
}

// WaitReady waits until the cluster is reachable, has a leader and has at least the given number of
// nodes up.
func (c *Client) WaitReady(ctx context.Context, nodes int) error {
	up := 0
	err := poll.Until(ctx, func() (bool, error) {
		all, err := c.Nodes(ctx)
		if err == nil {
			up = supervisor.CountUp(all)
		} else if transient(err) && ctx.Err() == nil && !errors.Is(err, ErrClosed) {
			return false, nil
		}
		return up >= nodes, err
	})
	if err != nil {
		return fmt.Errorf("wait for the cluster: %d of %d nodes are up: %w", up, nodes, err)
	}
	return nil
}

// Drain stops placing children on a node and waits until its children have left. Those that cannot
// move are listed in Staying of the result; see [supervisor.NodeInfo.DrainFinished]. The drain
// continues if ctx ends, and lasts until Undrain.
func (c *Client) Drain(ctx context.Context, name supervisor.NodeName) (info supervisor.NodeInfo, err error) {
	if err := c.StartDrain(ctx, name); err != nil {
		return info, err
	}
	err = poll.Until(ctx, func() (_ bool, err error) {
		info, err = c.Node(ctx, name)
		return info.DrainFinished(), err
	})
	return info, err
}

// StartDrain is like Drain, but does not wait for the children to move.
func (c *Client) StartDrain(ctx context.Context, name supervisor.NodeName) error {
	return c.do(ctx, post("nodes", string(name), "drain"))
}

// Undrain lets a drained node accept children again.
func (c *Client) Undrain(ctx context.Context, name supervisor.NodeName) error {
	return c.do(ctx, post("nodes", string(name), "undrain"))
}

// Rebalance moves children to even out the load, for example after a rolling release. Each child stops
// gracefully and starts on its new node. Rebalance returns the moves without waiting for them to finish.
func (c *Client) Rebalance(ctx context.Context, o supervisor.RebalanceOptions) ([]supervisor.Move, error) {
	r := post("rebalance").flag("dry_run", o.DryRun)
	if o.Max != 0 {
		r = r.param("max", fmt.Sprint(o.Max))
	}
	result, err := fetch[struct{ Moves []supervisor.Move }](ctx, c, r)
	return result.Moves, err
}
