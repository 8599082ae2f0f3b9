package node

import (
	"context"
	"errors"

	sup "github.com/supnode/supnode/supervisor"
)

// These methods implement monitor.Cluster.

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
	removed, _ := a.Read(ctx, Query{Kind: QueryChildren, Supervisor: e.Supervisor, Status: sup.StatusEnded, Stale: stale})
	for _, c := range removed.Children {
		if matches(&c) {
			return c.LastExit.Detail
		}
	}
	return ""
}
