package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/admission/preflight"
	"github.com/supnode/supnode/node/internal/agent"
	"github.com/supnode/supnode/node/internal/peers"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

const (
	// announceTimeout bounds the checks and the announcement of a restart.
	announceTimeout = time.Minute
	// standInTimeout is how long a server waits for the others to be able to do without it.
	standInTimeout = 5 * time.Second
	// flushTimeout is how long the last messages of the node's actors may take to be sent.
	flushTimeout = time.Second
)

// StartRestart has any node of the cluster execute its installed binary and load its config file,
// while its commands keep running. Its actors move or restart. A node that was started with [Start]
// cannot restart in place.
//
// StartRestart returns the node's status once the restart has begun; see
// [supervisor.NodeInfo.RestartFinished]. Errors are *supervisor.Problem or the context's error.
func (n adapter) StartRestart(ctx context.Context, name sup.NodeName) (sup.NodeInfo, error) {
	before, err := n.nodeStatus(ctx, name)
	if err != nil {
		return before, err
	}
	if status := fsm.NodeStatus(before.Status); status == fsm.MemberDown || status == fsm.MemberLeft {
		return before, cannotRestart(name, fmt.Errorf("its status is %s; start supnode on its host", status))
	}
	a, err := n.read(ctx, backend.Query{Kind: backend.QueryCluster})
	if err != nil {
		return before, err
	}
	if !feature.RestartInPlace.In(a.Cluster.Version) {
		return before, restartNeedsUpgrade(a.Cluster.Older)
	}
	req := restartRequest{NextLease: reqctx.NextLease(ctx)}
	req.By = reqctx.Requester(ctx)
	if name == n.cfg.Name {
		return n.beginRestart(ctx, req)
	}
	return n.forwardRestart(ctx, before, req)
}

func (n *Node) nodeStatus(ctx context.Context, name sup.NodeName) (sup.NodeInfo, error) {
	a, err := n.read(ctx, backend.Query{Kind: backend.QueryNode, Node: name})
	if err != nil {
		return sup.NodeInfo{}, err
	}
	return *a.Node, nil
}

func cannotRestart(name sup.NodeName, why error) error {
	return &sup.Problem{Code: sup.CodeRestartFailed, Node: name, Detail: fmt.Sprintf("cannot restart node %s in place: %s", name, why)}
}

// restartNeedsUpgrade refuses a restart in a cluster whose version lacks the feature.
func restartNeedsUpgrade(older []sup.NodeReason) error {
	p := &sup.Problem{Code: sup.CodeOlderNodes, Reasons: older}
	p.Detail = "a restart in place requires a newer cluster version, which all nodes support: run `supnode cluster upgrade`, then retry"
	if len(older) > 0 {
		p.Detail = fmt.Sprintf("a restart in place is not supported by %s: install this version of supnode there, restart it in the "+
			"ordinary way (`systemctl restart supnode`), one host at a time, then run `supnode cluster upgrade`", fsm.Names(older))
	}
	return p
}

// forwardRestart asks another node to restart. Its execve may cut off the response.
func (n *Node) forwardRestart(ctx context.Context, before sup.NodeInfo, req restartRequest) (now sup.NodeInfo, err error) {
	call, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	err = n.port.Call(call, before.Addr, before.Name, methodRestart, req, &now)
	if _, ok := errors.AsType[*sup.Problem](err); ok || err == nil || ctx.Err() != nil {
		return now, err
	}
	if !errors.Is(err, rpc.ErrOutcomeUnknown) {
		return now, &sup.Problem{Code: sup.CodeNodeUnreachable, Node: before.Name,
			Detail: fmt.Sprintf("cannot reach node %s: %s", before.Name, peers.Describe(err))}
	}
	now, unread := n.nodeStatus(ctx, before.Name)
	if unread == nil && now.Restart != nil && now.Restart.Attempt > cmp.Or(before.Restart, &sup.NodeRestart{}).Attempt {
		return now, nil
	}
	return now, &sup.Problem{Code: sup.CodeOutcomeUnknown, Node: before.Name,
		Detail: fmt.Sprintf("node %s did not confirm the restart: %s; see `supnode nodes show %[1]s`", before.Name, peers.Describe(err))}
}

func (n *Node) serveRestart(ctx context.Context, _ sup.NodeName, req restartRequest) (sup.NodeInfo, error) {
	return n.beginRestart(ctx, req)
}

// beginRestart starts this node's restart, and returns once it is announced. The restart outlives ctx.
func (n *Node) beginRestart(ctx context.Context, req restartRequest) (sup.NodeInfo, error) {
	run, release, err := n.restarts.acquire()
	if err != nil {
		return sup.NodeInfo{}, cannotRestart(n.cfg.Name, err)
	}
	announced, ended := make(chan sup.NodeInfo, 1), make(chan error, 1)
	failure := errShutDown
	n.callbacks.Go(func() {
		failure = n.restart(run, req, func() error {
			info, err := n.nodeStatus(run, n.cfg.Name)
			if err == nil {
				announced <- info
			}
			return err
		})
		n.log.Warn("restart in place failed", "error", failure)
	}, func() {
		release()
		ended <- failure
	})
	select {
	case info := <-announced:
		return info, nil
	case err := <-ended:
		return sup.NodeInfo{}, cannotRestart(n.cfg.Name, err)
	case <-ctx.Done():
		return sup.NodeInfo{}, ctx.Err()
	}
}

// restart performs a restart in place (U1–U5). It returns only if the restart fails.
func (n *Node) restart(ctx context.Context, req restartRequest, announced func() error) error {
	binary, err := n.checkRestart(ctx)
	if err == nil {
		err = n.awaitStandIns(ctx, false)
	}
	if err != nil {
		return err
	}
	if s := n.server(); s != nil {
		s.election.AwaitSuccessor(ctx, "")
	}
	n.log.Info("preparing to restart in place", "version", binary.Version)
	to := fsm.Restarting{Version: fsm.KeptText(binary.Version), Level: binary.Level, Guardian: binary.Guardian, By: req.By}
	within := cmp.Or(n.cfg.ShutdownTimeout, preflight.DefaultStopLimit)
	err = n.agent.Restart(ctx, agent.Restart{To: to, Within: int64(within)}, func() error {
		if err := announced(); err != nil {
			return err
		}
		return n.awaitStandIns(ctx, true)
	})
	if err != nil {
		return err
	}
	if err = n.awaitStandIns(ctx, true); err == nil { // the actors may have taken long
		flush, cancel := context.WithTimeout(ctx, flushTimeout)
		n.courier.Flush(flush)
		cancel()
		err = n.handOver(ctx, req.NextLease)
	}
	err = cmp.Or(context.Cause(ctx), err)
	n.agent.CancelRestart(err.Error())
	return err
}

// awaitStandIns waits until the other servers have a quorum and the log without this one, and, if
// resign is set, until one of them leads. A live session, which Apply checks, shows neither (U2).
func (n *Node) awaitStandIns(ctx context.Context, resign bool) (why error) {
	s := n.server()
	if s == nil || len(s.election.OtherVoters()) == 0 {
		return nil
	}
	wait, cancel := context.WithTimeout(ctx, n.port.Timeout(standInTimeout))
	defer cancel()
	committed := s.replica.Raft.CommitIndex()
	_ = poll.Until(wait, func() (bool, error) {
		if why = s.checkStandIns(ctx, committed); why == nil && resign && n.isLeader() {
			if err := s.election.Transfer(ctx, ""); err != nil {
				why = fmt.Errorf("transfer leadership: %w", err)
			}
		}
		return why == nil, nil
	})
	return why
}

// awaitResumed waits, at most for the leader timeout, until a restart in place has ended.
func (n *Node) awaitResumed(ctx context.Context) {
	if n.agent.Status().Resuming {
		ctx, cancel := context.WithTimeout(ctx, request.LeaderTimeout(ctx))
		defer cancel()
		_ = poll.Until(ctx, func() (bool, error) { return !n.agent.Status().Resuming, nil })
	}
}
