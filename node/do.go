package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/election"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/routing"
	"github.com/supnode/supnode/node/leader"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// Do asks the cluster for a change and returns when its outcome is known. key is the client's idempotency key; with none
// the node makes one. The leader may change in between: the request is repeated under its key, and so has its effect once
// (S36). The defaults of a spec are filled in, and one that is not valid, or has more than MaxRequest, is refused. Errors are
// *supervisor.Problem, or ctx's, with what the request waits for, where this node knows it.
func (n *Node) Do(ctx context.Context, cmd fsm.Command, key string) (Outcome, error) {
	return n.do(ctx, cmd, key, false)
}

// DoCommitted is Do, answered as soon as the request is committed.
func (n *Node) DoCommitted(ctx context.Context, cmd fsm.Command, key string) (Outcome, error) {
	return n.do(ctx, cmd, key, true)
}

func (n *Node) do(ctx context.Context, cmd fsm.Command, key string, committed bool) (Outcome, error) {
	if cmd.Request = nil; !request.IsClientCommand(cmd) {
		return Outcome{}, request.ErrNotClientCommand
	}
	cmd, err := request.Prepare(cmd)
	if err != nil {
		return Outcome{}, err
	}
	req, err := request.Identify(cmd, key)
	if err != nil {
		return Outcome{}, err
	}
	req.By, _ = ctx.Value(askerKey{}).(string)
	cmd.Request = req
	reply, err := n.submit(ctx, request.Envelope{Command: cmd, Committed: committed})
	switch {
	case err == nil && reply.Problem != nil:
		err = reply.Problem
	case err != nil && ctx.Err() != nil:
		if why := n.waitReason(cmd); why != "" {
			err = fmt.Errorf("%s: %w", why, err)
		}
	}
	return reply, err
}

// submit asks the leader, again and again until there is an answer.
func (n *Node) submit(ctx context.Context, req request.Envelope) (reply Outcome, err error) {
	sent := false // a leader may have it
	err = n.router.AtLeader(ctx, func(ctx context.Context, at routing.Target) error {
		reply, err = doRPC.callAt(ctx, n, at, req)
		sent = sent || errors.Is(err, rpc.ErrOutcomeUnknown)
		return err
	})
	var p *sup.Problem
	if sent && errors.As(err, &p) && p.Code == sup.CodeNoLeader {
		err = n.maybeCommitted(p)
	}
	return reply, err
}

// maybeCommitted is no_leader for a request that a leader had before: it may be carried out all the same.
func (n *Node) maybeCommitted(p *sup.Problem) *sup.Problem {
	said := *p
	said.Detail += "; a leader had the request before and may have carried it out: asked again with the same Idempotency-Key, the cluster says so"
	if n.life.IsClosing() { // the cluster has a leader perhaps, and goes on
		said.Code = sup.CodeOutcomeUnknown
	}
	return &said
}

// handleDo runs a request at this node as the leader.
func (s *server) handleDo(ctx context.Context, req request.Envelope) (Outcome, error) {
	lead := s.election.Leadership()
	if lead == nil {
		return Outcome{}, s.node.router.NotLeader()
	}
	if up := req.Command.Upgrade; up != nil {
		req.Command.Upgrade = &fsm.Upgrade{Version: up.Version, Emptied: s.members.Wiped(ctx, up.Version)}
	}
	if err := s.checkVersion(req.Command); err != nil {
		return Outcome{}, err
	}
	if p := s.preflightApply(ctx, req.Command); p != nil {
		return Outcome{}, p
	}
	if set := req.Command.Set; set != nil {
		if err := s.checkSettings(ctx, set, req.Command.Request.Key); err != nil {
			return Outcome{}, err
		}
	}
	key := req.Command.Request.Key
	done, forget := s.node.waiters.Add(key)
	defer forget()
	res, err := lead.Driver.Ask(ctx, req.Command)
	switch {
	case errors.Is(err, leader.ErrOver):
		return Outcome{}, fmt.Errorf("%w: %w", rpc.ErrOutcomeUnknown, err)
	case err != nil:
		return Outcome{}, err
	}
	switch res.Status {
	case fsm.Refused:
		return Outcome{}, res.Problem
	case fsm.OK:
		return *res.Outcome, nil
	case fsm.Stale: // a manifest of the config file that was started once already
		return Outcome{Supervisor: req.Command.StartSupervisor.Spec.Name}, nil
	}
	if req.Committed {
		if o, known := s.committed(req.Command); known {
			return o, nil
		}
	}
	var o *Outcome
	var claim uint64
	s.replica.FSM.View(func(state *fsm.State) {
		o, _, _ = state.Outcome(key)
		claim = state.Claim(key)
	})
	switch d := req.Command.Deliver; {
	case d != nil && d.Claim == claim:
		return Outcome{Claim: claim}, nil
	case o == nil:
		o, err = s.await(ctx, lead, req.Command, done)
	}
	switch {
	case err != nil:
		return Outcome{}, err
	case o == nil: // a message that was not sent: it is this one's turn
		return s.handleDo(ctx, req)
	}
	return *o, nil
}

// committed is the answer to a request whose outcome is not waited for: what it concerns. It is not known of a child whose
// id is still to be made, nor when the request has ended.
func (s *server) committed(cmd fsm.Command) (o Outcome, known bool) {
	s.replica.FSM.View(func(state *fsm.State) {
		k := request.Target(state, cmd)
		o.Index, o.Supervisor, o.Child = state.Index(), k.Supervisor, k.Child
	})
	return o, cmd.StartChild == nil || o.Child != ""
}

// await waits for a request's outcome, for as long as this node leads.
func (s *server) await(ctx context.Context, lead *election.Leadership, cmd fsm.Command, done <-chan *Outcome) (*Outcome, error) {
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	var hang request.HangDetector
	for {
		select {
		case o := <-done:
			return o, nil
		case <-lead.Done:
			return nil, fmt.Errorf("%w: %w", rpc.ErrOutcomeUnknown, leader.ErrOver)
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-tick.C:
			var p *sup.Problem
			s.replica.FSM.View(func(state *fsm.State) { p = hang.Overdue(state, cmd, time.Now()) })
			if p != nil {
				return nil, p
			}
		}
	}
}

// waitReason describes what a pending command waits for, if the local replica knows.
func (n *Node) waitReason(cmd fsm.Command) (why string) {
	if s := n.server(); s != nil {
		s.replica.FSM.View(func(s *fsm.State) { why = request.WaitReason(s, cmd) })
	}
	return why
}
