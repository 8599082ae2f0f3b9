package node

import (
	"context"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/manifest/gospec"
	sup "github.com/supnode/supnode/supervisor"
)

// ResumeSupervisor implements [supervisor.Handle.Resume].
func (n *Node) ResumeSupervisor(ctx context.Context, s sup.Name) error {
	_, err := n.do(ctx, fsm.Command{ResumeSupervisor: &fsm.ResumeSupervisor{Name: s}}, idempotencyKey(ctx))
	return err
}

// PurgeSupervisor implements [supervisor.Handle.Purge].
func (n *Node) PurgeSupervisor(ctx context.Context, s sup.Name) error {
	_, err := n.do(ctx, fsm.Command{PurgeSupervisor: &fsm.PurgeSupervisor{Name: s}}, idempotencyKey(ctx))
	return err
}

// Rollback implements [supervisor.Handle.Rollback].
func (n *Node) Rollback(ctx context.Context, s sup.Name, revision uint64) ([]sup.Change, error) {
	o, err := n.do(ctx, fsm.Command{Rollback: &fsm.Rollback{Name: s, Revision: revision}}, idempotencyKey(ctx))
	return o.Changes, err
}

// ApplyIfMatch implements [supervisor.Handle.ApplyIfMatch].
func (n *Node) ApplyIfMatch(ctx context.Context, s sup.Spec, etag string) ([]sup.Change, error) {
	if etag == "" {
		return nil, sup.InvalidSpec([]sup.FieldError{{Location: "etag", Message: "must not be empty"}})
	}
	if err := gospec.Check(&s); err != nil {
		return nil, err
	}
	n.warn(ctx, s)
	apply := &fsm.ApplyManifest{Spec: s, Home: n.cfg.Name, IfMatch: etag}
	o, err := n.do(ctx, fsm.Command{ApplyManifest: apply}, idempotencyKey(ctx))
	return o.Changes, err
}

// History implements [supervisor.Handle.History].
func (n *Node) History(ctx context.Context, s sup.Name) ([]sup.Revision, error) {
	a, err := n.read(ctx, backend.Query{Kind: backend.QueryHistory, Supervisor: s, Revision: new(uint64)})
	return a.Revisions, err
}

// Export implements [supervisor.Handle.Export].
func (n *Node) Export(ctx context.Context, s sup.Name, revision uint64) (sup.Export, error) {
	a, err := n.read(ctx, backend.Query{Kind: backend.QueryManifest, Supervisor: s, Revision: &revision})
	if err != nil {
		return sup.Export{}, err
	}
	export, err := a.Export()
	gospec.MarkExplicit(&export.Manifest)
	return export, err
}

// RollingRestart implements [supervisor.Handle.RollingRestart].
func (n *Node) RollingRestart(ctx context.Context, s sup.Name, o sup.RestartOptions) (sup.RolloutInfo, error) {
	restart := &fsm.RollingRestart{Supervisor: s, Set: o.Set, Secret: o.Secret, Healthy: o.MinHealthyTime, Force: o.Force}
	done, err := n.do(ctx, fsm.Command{RollingRestart: restart}, idempotencyKey(ctx))
	if done.Rollout == nil {
		return sup.RolloutInfo{}, err
	}
	return done.Rollout.Info(), err
}

// CancelRollout implements [supervisor.Handle.CancelRollout].
func (n *Node) CancelRollout(ctx context.Context, s sup.Name) error {
	_, err := n.do(ctx, fsm.Command{CancelRollout: &fsm.CancelRollout{Supervisor: s}}, idempotencyKey(ctx))
	return err
}

// Scale implements [supervisor.Handle.Scale].
func (n *Node) Scale(ctx context.Context, set sup.Key, count int) ([]sup.Change, error) {
	done, err := n.do(ctx, fsm.Scale{Set: set, Count: count}.Command(), idempotencyKey(ctx))
	return done.Changes, err
}
