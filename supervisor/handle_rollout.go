package supervisor

import (
	"context"
	"fmt"
)

// RestartOptions configures a rolling restart.
type RestartOptions struct {
	Set            ChildID  `json:"set,omitempty" doc:"Restart only this replica set."`
	Secret         string   `json:"secret,omitempty" doc:"Restart only the children that use this secret."`
	MinHealthyTime Duration `json:"min_healthy_time,omitempty" doc:"Raises each child's update.min_healthy_time for this restart."`
	Force          bool     `json:"force,omitempty" doc:"Restart a replica even if no other replica of its set serves."`
}

// rolloutCluster is a Cluster that restarts and scales replica sets. *node.Node implements it. See
// the corresponding methods of Handle.
type rolloutCluster interface {
	RollingRestart(ctx context.Context, n Name, o RestartOptions) (RolloutInfo, error)
	CancelRollout(ctx context.Context, n Name) error
	Scale(ctx context.Context, set Key, count int) ([]Change, error)
}

// RollingRestart restarts the supervisor's children a few at a time and returns when all are
// available again. It stops at the first failure. If ctx ends first, the restart continues.
func (h *Handle) RollingRestart(ctx context.Context, o RestartOptions) (RolloutInfo, error) {
	at, err := extension[rolloutCluster](h)
	if err != nil {
		return RolloutInfo{}, err
	}
	return at.RollingRestart(ctx, h.name, o)
}

// CancelRollout ends the running apply or restart, which fails with a RolloutCancelledError.
// Unfinished replacements are reverted in the background; completed ones stay.
func (h *Handle) CancelRollout(ctx context.Context) error {
	at, err := extension[rolloutCluster](h)
	if err != nil {
		return err
	}
	return at.CancelRollout(ctx, h.name)
}

// Scale sets the count of a replica set and returns when the replicas have started or stopped.
// During a rollout it fails with a ConflictError.
func (h *Handle) Scale(ctx context.Context, set ChildID, count int) ([]Change, error) {
	at, err := extension[rolloutCluster](h)
	if err != nil {
		return nil, err
	}
	return at.Scale(ctx, Key{Supervisor: h.name, Child: set}, count)
}

// RolloutCancelledError means that an apply or a restart was cancelled before it finished.
type RolloutCancelledError struct{ Supervisor Name }

func (e *RolloutCancelledError) Error() string {
	return fmt.Sprintf("the rollout of supervisor %q was cancelled", e.Supervisor)
}
