package node

import (
	"cmp"
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

// Rebalance moves children to even out the load, for example after a rolling release. Each child stops
// gracefully and starts on its new node. Rebalance returns the moves without waiting for them to finish.
func (n *Node) Rebalance(ctx context.Context, o sup.RebalanceOptions) ([]sup.Move, error) {
	limit := cmp.Or(o.Max, fsm.MaxMoves)
	if limit < 1 || limit > fsm.MaxMoves {
		return nil, sup.InvalidSpec([]sup.FieldError{
			{Location: "max", Message: fmt.Sprintf("%d is not between 1 and %d", limit, fsm.MaxMoves)},
		})
	}
	if o.DryRun {
		plan, err := n.read(ctx, backend.Query{Kind: backend.QueryRebalance, Limit: limit})
		return plan.Moves, err
	}
	done, err := n.do(ctx, fsm.Command{Rebalance: &fsm.Rebalance{Max: limit}}, idempotencyKey(ctx))
	return done.Moves, err
}
