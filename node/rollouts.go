package node

import (
	"context"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

var _ sup.RolloutCluster = (*Node)(nil)

// RollingRestart implements supervisor.RolloutCluster.
func (n *Node) RollingRestart(ctx context.Context, s sup.Name, o sup.RestartOptions) (sup.RolloutInfo, error) {
	restart := &fsm.RollingRestart{Supervisor: s, Set: o.Set, Secret: o.Secret, Healthy: o.MinHealthyTime, Force: o.Force}
	done, err := n.Do(ctx, fsm.Command{RollingRestart: restart}, idempotencyKey(ctx))
	if done.Rollout == nil {
		return sup.RolloutInfo{}, err
	}
	return done.Rollout.Info(), err
}

// CancelRollout implements supervisor.RolloutCluster.
func (n *Node) CancelRollout(ctx context.Context, s sup.Name) error {
	_, err := n.Do(ctx, fsm.Command{CancelRollout: &fsm.CancelRollout{Supervisor: s}}, idempotencyKey(ctx))
	return err
}

// Scale implements supervisor.RolloutCluster.
func (n *Node) Scale(ctx context.Context, set sup.Key, count int) ([]sup.Change, error) {
	done, err := n.Do(ctx, fsm.Scale{Set: set, Count: count}.Command(), idempotencyKey(ctx))
	return done.Changes, err
}

// resolveScale replaces a scale request by the apply that performs it. A retry is left alone,
// because its key already has an outcome.
func resolveScale(_ context.Context, s service.Server, r *service.Request) (p *sup.Problem) {
	cmd := &r.Command
	if r.Retry || cmd.ApplyManifest == nil || cmd.ApplyManifest.Scale == nil {
		return nil
	}
	scale := cmd.ApplyManifest.Scale
	var apply *fsm.ApplyManifest
	var last *sup.Spec
	s.View(func(state *fsm.State) {
		apply, p = state.ScaleBase(scale)
		last = state.LastRevision(cmd.ApplyManifest.Spec.Name)
	})
	if apply != nil {
		apply.Spec, p = scale.Resize(apply.Spec, last)
		cmd.ApplyManifest = apply
	}
	return p
}
