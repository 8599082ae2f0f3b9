package node

import (
	"context"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// ResumeSupervisor implements supervisor.HistoryCluster.
func (n *Node) ResumeSupervisor(ctx context.Context, s sup.Name) error {
	_, err := n.Do(ctx, fsm.Command{ResumeSupervisor: &fsm.ResumeSupervisor{Name: s}}, idempotencyKey(ctx))
	return err
}

// PurgeSupervisor implements supervisor.HistoryCluster.
func (n *Node) PurgeSupervisor(ctx context.Context, s sup.Name) error {
	_, err := n.Do(ctx, fsm.Command{PurgeSupervisor: &fsm.PurgeSupervisor{Name: s}}, idempotencyKey(ctx))
	return err
}

// Rollback implements supervisor.HistoryCluster.
func (n *Node) Rollback(ctx context.Context, s sup.Name, revision uint64) ([]sup.Change, error) {
	o, err := n.Do(ctx, fsm.Command{Rollback: &fsm.Rollback{Name: s, Revision: revision}}, idempotencyKey(ctx))
	return o.Changes, err
}

// ApplyIfMatch implements supervisor.HistoryCluster.
func (n *Node) ApplyIfMatch(ctx context.Context, s sup.Spec, etag string) ([]sup.Change, error) {
	if etag == "" {
		return nil, sup.InvalidSpec([]sup.FieldError{{Location: "etag", Message: "must not be empty"}})
	}
	n.warn(ctx, s)
	apply := &fsm.ApplyManifest{Spec: s, Home: n.cfg.Name, IfMatch: etag}
	o, err := n.Do(ctx, fsm.Command{ApplyManifest: apply}, idempotencyKey(ctx))
	return o.Changes, err
}

// History implements supervisor.HistoryCluster.
func (n *Node) History(ctx context.Context, s sup.Name) ([]sup.Revision, error) {
	a, err := n.Read(ctx, Query{Kind: QueryHistory, Supervisor: s, Revision: new(uint64)})
	return a.Revisions, err
}

// Export implements supervisor.HistoryCluster.
func (n *Node) Export(ctx context.Context, s sup.Name, revision uint64) (sup.Export, error) {
	a, err := n.Read(ctx, Query{Kind: QueryManifest, Supervisor: s, Revision: &revision})
	if err != nil {
		return sup.Export{}, err
	}
	return a.Export()
}

var _ sup.HistoryCluster = (*Node)(nil)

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
