package node

import (
	"context"
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/feature"
	sup "github.com/supnode/supnode/supervisor"
)

// Queries about the manifests of a top-level supervisor. They require Query.Revision to be set, and
// the operator role, because old manifests may contain secrets.
const (
	QueryHistory  QueryKind = "history"
	QueryManifest QueryKind = "manifest"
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

// Export converts the answer to a QueryManifest into a manifest as a user would write it.
func (a *Answer) Export() (sup.Export, error) {
	m, err := a.Manifest.Collapsed()
	if err != nil {
		return sup.Export{}, &sup.Problem{Code: sup.CodeConflict, Supervisor: m.Name,
			Detail: fmt.Sprintf("cannot export the current specs of supervisor %q: %s", m.Name, err)}
	}
	if a.Cluster == nil || feature.VolumeDefaults.In(a.Cluster.Version) { // until then, the stored timeouts apply
		m = m.WithoutVolumeDefaults()
	}
	return sup.Export{Manifest: m, ETag: a.ETag}, nil
}

var _ sup.HistoryCluster = (*Node)(nil)

func queryHistory(state *fsm.State, q Query) (Answer, error) {
	switch {
	case q.Revision == nil:
		return Answer{}, sup.InvalidSpec([]sup.FieldError{{Location: "revision", Message: "is required"}})
	case q.Kind == QueryHistory:
		list, p := state.History(q.Supervisor)
		return Answer{Revisions: list}, orNil(p)
	}
	m, p := state.Export(q.Supervisor, *q.Revision)
	return Answer{Manifest: new(m.Clone()), ETag: state.ETag(q.Supervisor)}, orNil(p)
}
