package node

import (
	"context"
	"errors"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/node/internal/locator"
	sup "github.com/supnode/supnode/supervisor"
)

// monitor tells of the end of a child that is not on this node; it is actor.Options.Monitor.
func (n *Node) monitor(child actor.Ref, tell func(actor.Exit)) (cancel func()) {
	ctx, cancel := context.WithCancel(context.Background())
	n.callbacks.Go(func() {
		if e, ended := n.awaitEnd(ctx, child); ended {
			tell(e)
		}
	}, cancel)
	return cancel
}

// awaitEnd waits until an incarnation of a child has ended, as far as the cluster has decided; false when ctx or the node is over first.
// A server looks at its own replica, once that has come as far as the leader; a plain agent asks again and again.
func (n *Node) awaitEnd(ctx context.Context, child actor.Ref) (e actor.Exit, ended bool) {
	k := sup.KeyOf(child.Key())
	e = actor.Exit{Key: child.Key(), Incarnation: child.Incarnation(), Reason: actor.Gone}
	for seen := false; ctx.Err() == nil && !n.life.IsClosing(); {
		server := n.server()
		moved := n.events.After(n.events.Last())
		a, err := n.Read(ctx, Query{Kind: QueryChild, Supervisor: k.Supervisor, Child: k.Child, Stale: seen && server != nil})
		var p *sup.Problem
		switch {
		case errors.As(err, &p) && (p.Code == sup.CodeChildNotFound || p.Code == sup.CodeSupervisorNotFound || p.Code == sup.CodeSupervisorStopped):
			return e, true
		case err != nil:
			if n.life.Sleep(ctx, followAgain) != nil {
				return e, false
			}
			continue
		}
		if !seen && e.Incarnation == 0 {
			e.Incarnation = actor.Incarnation(a.Child.Incarnation)
		}
		if e.Incarnation == 0 || a.Child.Incarnation != uint64(e.Incarnation) {
			if x := a.Child.LastExit; x != nil && seen {
				e.Reason, e.Detail = actor.Reason(x.Reason), x.Detail
			}
			return e, true
		}
		if server == nil {
			if n.life.Sleep(ctx, locator.MaxPoll) != nil {
				return e, false
			}
			seen = true
			continue
		}
		if !seen {
			if server.replica.FSM.WaitIndex(ctx, a.Index) != nil {
				return e, false
			}
			seen = true
			continue // what its own replica says from here on counts
		}
		select {
		case <-moved:
		case <-ctx.Done():
		case <-n.life.Closing():
		}
	}
	return e, false
}
