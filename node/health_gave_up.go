package node

import (
	"context"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// reportGivingUp logs each supervisor that gives up, until ctx is done. It serves a program without a
// logger, which would otherwise keep running with no sign that its tree has stopped. An agent that
// joins a large cluster reports nothing, because the servers cannot send every event to every agent.
func (n *Node) reportGivingUp(ctx context.Context) {
	began := time.Now()
	var newest uint64
	err := poll.Until(ctx, func() (_ bool, err error) {
		if n.Leader() == "" || !n.agent.Status().Live { // the first grant tells the size of the cluster
			return false, nil
		}
		newest, err = n.LastEvent(ctx)
		return err == nil, nil
	})
	if err != nil || n.peers.Stagger.Load() > 0 {
		return
	}
	var crashed sup.Key
	var previous sup.Event
	since := newest - min(newest, followPage) // a supervisor may have given up while the leader was being asked
	n.subscribe(ctx, since, func(e sup.Event) {
		gaveUp := e.Reason == sup.ReasonMaxRestartsExceeded || e.Reason == sup.ReasonStepLimitExceeded
		switch {
		case e.Type == sup.EventChildStopped && e.Reason == string(sup.ExitError):
			k := sup.Key{Supervisor: e.Supervisor, Child: e.Child}
			if !strings.HasPrefix(crashed.String(), k.String()+"/") { // otherwise that crash is escalating
				crashed = k
			}
		case e.Type == sup.EventRestartIntensityExceeded && previous.Reason == string(sup.ExitNormal):
			crashed = sup.Key{} // a permanent child has returned, so no crash is the cause
		case e.Type == sup.EventSupervisorStopped && gaveUp && e.Time.After(began):
			args := []any{"supervisor", e.Supervisor, "reason", e.Reason}
			if strings.HasPrefix(crashed.String(), string(e.Supervisor)+"/") {
				args = append(args, "child", crashed.String(), "error", n.describeCrash(ctx, crashed))
			}
			n.notices().Error("supervisor gave up", args...)
		}
		previous = e
	})
}

// describeCrash returns the error of a removed child, unless its supervisor has started again.
func (n *Node) describeCrash(ctx context.Context, k sup.Key) string {
	ended, _ := n.ChildrenWithStatus(ctx, k.Supervisor, sup.StatusEnded) // the report matters more than its detail
	for _, c := range ended {
		if c.ID == k.Child && c.LastExit != nil {
			return c.LastExit.Detail
		}
	}
	return "unknown"
}
