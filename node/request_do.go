package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/routing"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// do submits a command and waits for its outcome. It retries across leader changes under the
// idempotency key, so the command takes effect once; if key is empty, it generates one. Specs are
// validated and get their defaults, and commands larger than request.MaxSize are rejected.
//
// Errors are *supervisor.Problem or the context's error. The latter is wrapped with what the
// command was waiting for, if known.
func (n *Node) do(ctx context.Context, cmd fsm.Command, key string) (fsm.Outcome, error) {
	return n.execute(ctx, cmd, key, false)
}

func (a adapter) Do(ctx context.Context, cmd fsm.Command, key string) (fsm.Outcome, error) {
	return a.do(ctx, cmd, key)
}

// DoCommitted is like Do but returns as soon as the command is committed.
func (n adapter) DoCommitted(ctx context.Context, cmd fsm.Command, key string) (fsm.Outcome, error) {
	return n.execute(ctx, cmd, key, true)
}

func (n *Node) execute(ctx context.Context, cmd fsm.Command, key string, committed bool) (fsm.Outcome, error) {
	if cmd.Request = nil; !request.IsClientCommand(cmd) {
		return fsm.Outcome{}, request.ErrNotClientCommand
	}
	cmd, err := request.Prepare(cmd)
	if err != nil {
		return fsm.Outcome{}, err
	}
	req, err := request.Identify(cmd, key)
	if err != nil {
		return fsm.Outcome{}, err
	}
	req.By = reqctx.Requester(ctx)
	cmd.Request = req
	reply, err := n.submit(ctx, request.Envelope{Command: cmd, Committed: committed})
	for before := cmd; key != "" && n.mayBeRecorded(key, reply, err); {
		var differs bool
		if before, differs = request.WithEarlierIntensity(before); !differs {
			break
		}
		if earlier, failed := request.Identify(before, key); failed == nil { // it gets the recorded outcome if it matches
			req.Hash = earlier.Hash
			reply, err = n.submit(ctx, request.Envelope{Command: before, Committed: committed})
		}
	}
	for _, w := range reply.Warnings { // Go callers get no response to carry them
		n.notices().Warn("saved state has outlived its child", "warning", w)
	}
	switch {
	case err == nil && reply.Problem != nil:
		err = reply.Problem
	case errors.As(err, new(*sup.OlderNodesError)):
		err = cmp.Or(request.CheckSchedules(cmd, n.version()), err)
	case err != nil && ctx.Err() != nil && rpc.ClientOf(ctx) == nil: // a client of the HTTP API gets no such error
		if why := n.waitReason(cmd); why != "" {
			err = fmt.Errorf("%s: %w", why, err)
		}
	}
	return reply, request.RenameCommands(n.adaptRemedy(err))
}

// mayBeRecorded reports whether a request has failed although an earlier one with its key has an outcome.
func (n *Node) mayBeRecorded(key string, reply fsm.Outcome, err error) (known bool) {
	if s := n.server(); s != nil && errors.As(err, new(*sup.OlderNodesError)) { // version 1 refuses the new default first
		s.replica.FSM.View(func(state *fsm.State) { _, _, known = state.Outcome(key) })
		return known
	}
	p, _ := errors.AsType[*sup.Problem](err)
	p = cmp.Or(p, reply.Problem)
	return p != nil && p.Code == sup.CodeIdempotencyKeyReused
}

// submit sends req to the leader, retrying until it gets an answer.
func (n *Node) submit(ctx context.Context, req request.Envelope) (reply fsm.Outcome, err error) {
	if rpc.ClientOf(ctx) != nil {
		done, err := n.writes.Take(ctx, func() bool { return n.isPending(req.Command.Request.Key) })
		if err != nil {
			return reply, err
		}
		defer done()
	}
	sent := false // whether a leader may have received req
	err = n.router.AtLeader(ctx, func(ctx context.Context, at routing.Target) error {
		reply, err = n.atLeader.do.CallAt(ctx, at, req)
		sent = sent || errors.Is(err, rpc.ErrOutcomeUnknown)
		return err
	})
	var p *sup.Problem
	if sent && errors.As(err, &p) && p.Code == sup.CodeNoLeader {
		err = n.maybeCommitted(p)
	}
	return reply, err
}

// maybeCommitted annotates a no_leader problem for a request that an earlier leader received.
func (n *Node) maybeCommitted(p *sup.Problem) *sup.Problem {
	annotated := *p
	annotated.Detail += "; a leader received the request and may have applied it: retry with the same Idempotency-Key to get the outcome"
	if n.life.IsClosing() { // the cluster itself may still have a leader
		annotated.Code = sup.CodeOutcomeUnknown
	}
	return &annotated
}

// isPending reports whether the local replica, if there is one, has a request that awaits its outcome.
func (n *Node) isPending(key string) (pending bool) {
	if s := n.server(); s != nil {
		s.replica.FSM.View(func(s *fsm.State) { _, pending, _ = s.Outcome(key) })
	}
	return pending
}

// waitReason describes what a pending command waits for, if the local replica knows. That visits all children of
// its supervisor, which a flood of abandoned requests must not cause.
func (n *Node) waitReason(cmd fsm.Command) (why string) {
	if s := n.server(); s != nil && n.isPending(cmd.Request.Key) {
		s.replica.FSM.View(func(s *fsm.State) { why = request.WaitReason(s, cmd) })
	}
	return why
}
