package node

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node/internal/consensus/replica"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/service"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

func (a adapter) Replica() *replica.Replica {
	if s := a.server(); s != nil {
		return s.replica
	}
	return nil
}

func (a adapter) Server() service.Server {
	if s := a.server(); s != nil {
		return s
	}
	return nil
}

func (a adapter) Problems(ctx context.Context) (all []service.Problem, err error) {
	found, err := a.Node.Problems(ctx)
	for _, p := range found {
		all = append(all, service.Problem(p))
	}
	return all, err
}

func (a adapter) Suspect(name sup.NodeName) {
	if s := a.server(); s != nil {
		s.election.Suspect(name)
	}
}

func (a adapter) Version() int                              { return a.version() }
func (a adapter) IsLeader() bool                            { return a.isLeader() }
func (a adapter) HasSession() bool                          { return a.agent.Status().Live }
func (a adapter) HasKeepCommands() bool                     { return a.agent.Status().Keeps > 0 }
func (a adapter) MaybeRetire(ctx context.Context) bool      { return a.maybeRetire(ctx) }
func (a adapter) ForeignCluster(e *rpc.RefusedError) string { return a.recovery.ForeignCluster(e) }

func (a adapter) ClusterChanged() {
	a.view.SetCluster(a.id.Cluster())
	a.agent.ClusterChanged()
}

func (a adapter) LeaseLeft() time.Duration {
	return time.Duration(a.agent.Status().Deadline - a.clock.Now())
}

func (a adapter) Authorize(ctx context.Context, from sup.NodeName, needs sup.Role) error {
	return a.authorize(ctx, from, needs)
}

func (a adapter) Submit(ctx context.Context, req request.Envelope) (fsm.Outcome, error) {
	a.awaitResumed(ctx) // the end of a restart fails all of the node's claims (U5)
	return a.submit(ctx, req)
}

func (a adapter) Record(ctx context.Context, d fsm.Delivered) (*fsm.Outcome, error) {
	// The outcome must be recorded even if the client's token has been revoked meanwhile.
	r, err := a.atLeader.delivered.Call(rpc.SameClient(ctx, context.Background()), d)
	return r.Outcome, err
}

func (a adapter) HasLeader() bool { return a.router.LeaderName() != "" }

func (a adapter) Replicas(ctx context.Context, set sup.Key, stale bool) (replicas []sup.ChildInfo, err error) {
	for q := (backend.Query{Kind: backend.QueryChildren, Supervisor: set.Supervisor, ReplicaOf: set.Child, Stale: stale}); ; {
		r, err := a.read(ctx, q)
		if err != nil {
			return nil, err
		}
		replicas = append(replicas, r.Children...)
		if q.After = r.Next; q.After == "" {
			return replicas, nil
		}
	}
}

func (a adapter) Checkpoint(ctx context.Context, k sup.Key) ([]byte, bool, error) {
	return a.Node.Checkpoint(ctx, a.Ref(k.Supervisor, k.Child))
}

func (a adapter) SaveCheckpoint(ctx context.Context, c fsm.Checkpoint) error {
	return a.checkpoints.Save(ctx, c)
}

func (a adapter) NodeAddr(ctx context.Context, name sup.NodeName) (string, error) {
	if addr := a.knownAddr(name); addr != "" {
		return addr, nil
	}
	r, err := a.read(ctx, backend.Query{Kind: backend.QueryNode, Node: name, Stale: !a.HasLeader()})
	if err != nil {
		return "", err
	}
	return r.Node.Addr, nil
}

func (a adapter) IsServer(name sup.NodeName) bool { return a.isServerOrLeader(name) }

func (a adapter) IssueTicket(owner sup.NodeName, serve func(net.Conn)) (string, error) {
	return a.ports.IssueTicket(owner, serve)
}

// ReadChild and ExitDetail implement monitor.Cluster.

func (a adapter) ReadChild(ctx context.Context, k sup.Key) (sup.ChildInfo, error) {
	child, err := a.Node.Child(ctx, k)
	if p, ok := errors.AsType[*sup.Problem](err); ok {
		switch p.Code {
		case sup.CodeChildNotFound, sup.CodeSupervisorNotFound, sup.CodeSupervisorStopped, sup.CodeMaxRestartsExceeded:
			return sup.ChildInfo{}, nil
		}
	}
	return child, err
}

func (a adapter) ExitDetail(ctx context.Context, e sup.Event) string {
	if e.Exit != "" || e.Reason == string(sup.ExitNormal) || e.Reason == string(sup.ExitShutdown) {
		return e.Exit
	}
	stale := a.server() != nil // the event came from this replica
	matches := func(c *sup.ChildInfo) bool {
		return c.ID == e.Child && c.LastExit != nil && c.LastExit.At.Equal(e.Time)
	}
	if c, _, err := a.Child(ctx, sup.Key{Supervisor: e.Supervisor, Child: e.Child}, "", stale); err == nil && matches(c) {
		return c.LastExit.Detail
	}
	removed, _ := a.read(ctx, backend.Query{Kind: backend.QueryChildren, Supervisor: e.Supervisor, Status: sup.StatusEnded, Stale: stale})
	for _, c := range removed.Children {
		if matches(&c) {
			return c.LastExit.Detail
		}
	}
	return ""
}

func (a adapter) Activate(ctx context.Context, k sup.Key) (uint64, error) {
	return a.activate(ctx, &fsm.Activate{Key: k}, "")
}
