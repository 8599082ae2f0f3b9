package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// WaitReady waits until this node is ready and at least the given number of nodes are up. Call it
// before starting children that should be spread over nodes that may still be joining.
func (n *Node) WaitReady(ctx context.Context, nodes int) error {
	var reason string
	err := poll.Until(ctx, func() (bool, error) {
		if n.life.IsClosing() {
			return false, sup.ShuttingDown(n.cfg.Name)
		}
		for _, check := range n.Ready().Checks {
			if !check.OK {
				reason = check.Detail
				return false, nil
			}
		}
		all, err := n.Nodes(ctx)
		if errors.As(err, new(*sup.NoLeaderError)) {
			return false, nil
		}
		if err == nil {
			reason = fmt.Sprintf("%d of %d nodes are up", sup.CountUp(all), nodes)
		}
		return sup.CountUp(all) >= nodes, err
	})
	if err != nil && reason != "" {
		return fmt.Errorf("wait for the cluster: %s: %w", reason, err)
	}
	return err
}

// Drain stops placing children on a node and waits until its children have left. Those that cannot
// move are listed in Staying of the result; see [supervisor.NodeInfo.DrainFinished]. The drain
// continues if ctx ends, and lasts until Undrain.
func (n *Node) Drain(ctx context.Context, name sup.NodeName) (info sup.NodeInfo, err error) {
	if _, err := n.Do(ctx, fsm.Command{Drain: &fsm.Drain{Node: name}}, idempotencyKey(ctx)); err != nil {
		return info, err
	}
	err = poll.Until(ctx, func() (bool, error) {
		a, err := n.Read(ctx, Query{Kind: QueryNode, Node: name})
		if err == nil {
			info = *a.Node
		}
		return info.DrainFinished(), err
	})
	return info, err
}

// Undrain lets a drained node accept children again.
func (n *Node) Undrain(ctx context.Context, name sup.NodeName) error {
	_, err := n.Do(ctx, fsm.Command{Drain: &fsm.Drain{Node: name, Undo: true}}, idempotencyKey(ctx))
	return err
}
