package node

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/actors/argcheck"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/internal/manifest/gospec"
	"github.com/supnode/supnode/internal/manifest/warning"
	sup "github.com/supnode/supnode/supervisor"
)

// StartSupervisor implements supervisor.Cluster; this node becomes the supervisor's home. A spec without a name gets one.
func (n *Node) StartSupervisor(ctx context.Context, s sup.Spec) (sup.Name, error) {
	if s.Name == "" {
		s.Name = backend.MadeName(idempotencyKey(ctx))
	}
	if err := gospec.Check(&s); err != nil {
		return s.Name, err
	}
	n.warn(ctx, s)
	start := &fsm.StartSupervisor{Spec: s, Home: n.cfg.Name, KeepData: reqctx.KeepData(ctx)}
	_, err := n.do(ctx, fsm.Command{StartSupervisor: start}, idempotencyKey(ctx))
	return s.Name, err
}

// warn logs the warnings of a manifest, because Go callers and config files get no response to
// carry them (S39).
func (n *Node) warn(ctx context.Context, s sup.Spec) {
	if !n.upgradeChecked.Load() && n.Leader() != "" {
		_ = n.warnOfPendingUpgrade(ctx) // the request itself reports a lost leader
	}
	n.logWarnings(s, warning.Spread(s.Name, &s, func() ([]sup.NodeInfo, error) { return n.Nodes(ctx) }))
}

// checkArgs reports whether this node has a behavior, and returns an error if it cannot decode args for it.
func (n *Node) checkArgs(behavior string, args []json.RawMessage) (registered bool, err error) {
	if n.cfg.Behaviors == nil {
		return false, nil
	}
	b, registered := n.cfg.Behaviors.Get(behavior)
	return registered, argcheck.Check(b, args)
}

// logWarnings logs the warnings of a manifest that need no cluster, and then more.
func (n *Node) logWarnings(s sup.Spec, more []warning.Warning) {
	for _, w := range append(warning.Of(&s, &s, time.Now()), more...) {
		n.log.Warn("manifest may not work as intended", "supervisor", s.Name, "kind", w.Kind, "warning", w.Message)
	}
}

// ApplyManifest implements supervisor.Cluster. It updates a supervisor to match s and returns the
// changes. A missing or stopped supervisor is created with this node as its home.
func (n *Node) ApplyManifest(ctx context.Context, s sup.Spec) ([]sup.Change, error) {
	if err := gospec.Check(&s); err != nil {
		return nil, err
	}
	n.warn(ctx, s)
	o, err := n.do(ctx, fsm.Command{ApplyManifest: &fsm.ApplyManifest{Spec: s, Home: n.cfg.Name}}, idempotencyKey(ctx))
	return o.Changes, err
}

// StopSupervisor implements supervisor.Cluster.
func (n *Node) StopSupervisor(ctx context.Context, s sup.Name, reason string) error {
	reason = cmp.Or(reason, sup.ReasonShutdown)
	stop := &fsm.StopSupervisor{Name: s, Reason: reason, Now: reqctx.AtOnce(ctx), KeepData: reqctx.KeepData(ctx)}
	_, err := n.do(ctx, fsm.Command{StopSupervisor: stop}, idempotencyKey(ctx))
	return err
}

// StartChild implements supervisor.Cluster.
func (n *Node) StartChild(ctx context.Context, s sup.Name, c sup.ChildSpec) (sup.ChildID, error) {
	if err := gospec.CheckChild(&c); err != nil {
		return "", err
	}
	o, err := n.do(ctx, fsm.Command{StartChild: &fsm.StartChild{Supervisor: s, Spec: &c}}, idempotencyKey(ctx))
	return o.Child, err
}

// StartChildArgs implements supervisor.Cluster.
func (n *Node) StartChildArgs(ctx context.Context, s sup.Name, args []json.RawMessage) (sup.ChildID, error) {
	cmd := &fsm.StartChild{Supervisor: s}
	for _, a := range args {
		cmd.Args = append(cmd.Args, a)
	}
	o, err := n.do(ctx, fsm.Command{StartChild: cmd}, idempotencyKey(ctx))
	return o.Child, err
}

// TerminateChild implements supervisor.Cluster.
func (n *Node) TerminateChild(ctx context.Context, k sup.Key) error {
	_, err := n.do(ctx, fsm.Command{TerminateChild: &fsm.TerminateChild{Key: k, Now: reqctx.AtOnce(ctx)}}, idempotencyKey(ctx))
	return err
}

// RestartChild implements supervisor.Cluster.
func (n *Node) RestartChild(ctx context.Context, k sup.Key) error {
	_, err := n.do(ctx, fsm.Command{RestartChild: &fsm.RestartChild{Key: k, Now: reqctx.AtOnce(ctx)}}, idempotencyKey(ctx))
	return err
}

// StopChild stops a child and keeps its record until it is restarted manually.
func (n *Node) StopChild(ctx context.Context, k sup.Key) error {
	_, err := n.do(ctx, fsm.Command{StopChild: &fsm.StopChild{Key: k, Now: reqctx.AtOnce(ctx)}}, idempotencyKey(ctx))
	return err
}

// Supervisor implements supervisor.Cluster.
func (n *Node) Supervisor(ctx context.Context, s sup.Name) (sup.Info, error) {
	a, err := n.read(ctx, backend.Query{Kind: backend.QuerySupervisor, Supervisor: s, Brief: reqctx.BriefInfo(ctx)})
	if err != nil {
		return sup.Info{}, err
	}
	return *a.Supervisor, nil
}

// Children implements supervisor.Cluster.
func (n *Node) Children(ctx context.Context, s sup.Name) (all []sup.ChildInfo, err error) {
	return n.ChildrenWithStatus(ctx, s, "")
}

// ChildrenWithStatus lists the children that have a status, or all of them if status is empty.
// StatusEnded selects the most recently removed children.
func (n *Node) ChildrenWithStatus(ctx context.Context, s sup.Name, status sup.Status) (all []sup.ChildInfo, err error) {
	q := backend.Query{Kind: backend.QueryChildren, Supervisor: s, Status: status}
	for {
		a, err := n.read(ctx, q)
		if err != nil {
			return nil, err
		}
		if all = append(all, a.Children...); a.Next == "" {
			return all, nil
		}
		q.After = a.Next
	}
}

// Child implements supervisor.Cluster.
func (n *Node) Child(ctx context.Context, k sup.Key) (sup.ChildInfo, error) {
	a, err := n.read(ctx, backend.Query{Kind: backend.QueryChild, Supervisor: k.Supervisor, Child: k.Child})
	if err != nil {
		return sup.ChildInfo{}, err
	}
	return *a.Child, nil
}

// CountChildren implements supervisor.Cluster.
func (n *Node) CountChildren(ctx context.Context, s sup.Name) (sup.Counts, error) {
	a, err := n.read(ctx, backend.Query{Kind: backend.QueryCount, Supervisor: s})
	if err != nil {
		return sup.Counts{}, err
	}
	return *a.Count, nil
}

// Nodes returns the cluster's nodes, sorted by name.
func (n *Node) Nodes(ctx context.Context) ([]sup.NodeInfo, error) {
	a, err := n.read(ctx, backend.Query{Kind: backend.QueryNodes})
	return a.Nodes, err
}

var _ sup.Cluster = (*Node)(nil)
