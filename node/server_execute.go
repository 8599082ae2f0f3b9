package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/node/internal/admission"
	"github.com/supnode/supnode/node/internal/consensus/election"
	"github.com/supnode/supnode/node/internal/leader"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// handleDo runs a command on the leader.
func (s *server) handleDo(ctx context.Context, req request.Envelope) (fsm.Outcome, error) {
	var afterwards []func(context.Context, *fsm.Outcome)
	for _, hooks := range s.node.hooks {
		if hooks.Around != nil {
			afterwards = append(afterwards, hooks.Around(s, &req.Command))
		}
	}
	o, err := s.dispatch(ctx, req)
	for _, after := range afterwards {
		if after != nil && err == nil && o.Problem == nil {
			after(ctx, &o)
		}
	}
	return o, err
}

func (s *server) dispatch(ctx context.Context, req request.Envelope) (fsm.Outcome, error) {
	switch c := req.Command; {
	case c.Upgrade != nil, c.Set != nil, c.ForgetNode != nil:
		return s.executeExclusively(ctx, req)
	case c.ApplyManifest != nil, c.Rollback != nil, c.StartSupervisor != nil:
		return s.executeManifest(ctx, req)
	}
	return s.Execute(ctx, req)
}

// maxWarnings bounds Outcome.Warnings, because a scale may remove thousands of supervisors.
const maxWarnings = 16

// executeManifest runs a command that may remove supervisors, and warns about the keys that it has retained.
func (s *server) executeManifest(ctx context.Context, req request.Envelope) (fsm.Outcome, error) {
	name := req.Command.Concerns().Supervisor
	retained := func() (warnings []string) {
		s.replica.FSM.View(func(state *fsm.State) { warnings = state.RetainedKeyWarnings(name) })
		return warnings
	}
	known := map[string]bool{}
	for _, w := range retained() {
		known[w] = true
	}
	o, err := s.Execute(ctx, req)
	for _, w := range retained() {
		if !known[w] && len(o.Warnings) < maxWarnings {
			o.Warnings = append(o.Warnings, w)
		}
	}
	return o, err
}

// executeExclusively runs a command that is checked against the set of servers. Such commands exclude
// membership changes and each other.
func (s *server) executeExclusively(ctx context.Context, req request.Envelope) (fsm.Outcome, error) {
	done := make(chan struct{})
	var result fsm.Outcome
	failure := s.node.life.ClosingErr()
	// Hold the lock until the command commits or leadership ends, even if the client leaves.
	s.node.callbacks.Go(func() {
		failure = s.members.Exclusive(ctx, func() (err error) {
			result, err = s.Execute(context.WithoutCancel(ctx), req)
			return err
		})
	}, func() { close(done) })
	select {
	case <-done:
		return result, failure
	case <-ctx.Done():
		return fsm.Outcome{}, ctx.Err()
	}
}

// prepare completes a request and checks what Apply cannot, from the view of this server. grant is nil
// unless the client is limited to apps.
func (s *server) prepare(ctx context.Context, r service.Request, grant *auth.Grant) (fsm.Command, *sup.Problem) {
	for _, hooks := range s.node.hooks {
		if hooks.Prepare == nil {
			continue
		}
		if p := hooks.Prepare(ctx, s, &r); p != nil {
			return fsm.Command{}, p
		}
	}
	verdict := s.admissionFor(grant).Admit(ctx, r.Command, admission.Submit)
	if verdict.Problem != nil {
		return verdict.Command, verdict.Problem
	}
	return s.checkProposal(grant, verdict.Command)
}

// isRetry reports whether the state has a record of a command's idempotency key.
func (s *server) isRetry(cmd fsm.Command) (known bool) {
	s.replica.FSM.View(func(state *fsm.State) { _, _, known = state.Outcome(cmd.Request.Key) })
	return known
}

// Execute checks and proposes a command and waits for its outcome.
func (s *server) Execute(ctx context.Context, req request.Envelope) (fsm.Outcome, error) {
	lead := s.election.Leadership()
	if lead == nil {
		return fsm.Outcome{}, s.node.router.NotLeader()
	}
	grant, err := s.node.access.GrantOf(ctx)
	if err != nil {
		return fsm.Outcome{}, err
	}
	if p := s.checkRequest(grant, req.Command); p != nil {
		return fsm.Outcome{}, s.confirmRefusal(ctx, lead, p)
	}
	if up := req.Command.Upgrade; up != nil {
		req.Command.Upgrade = new(*up)
		req.Command.Upgrade.Emptied = s.members.Wiped(ctx, up.Version)
	}
	if err := s.CheckVersion(req.Command); err != nil {
		return fsm.Outcome{}, err
	}
	r := service.Request{Envelope: req, Retry: s.isRetry(req.Command)}
	// The request would hang, and take effect after its client has given up.
	if why := s.lackOfRoom(); why != "" && !r.Retry {
		name := s.node.cfg.Name
		return fsm.Outcome{}, &sup.Problem{Code: sup.CodeBusy, Node: name, Detail: string(name) + ": " + why}
	}
	for _, hooks := range s.node.hooks {
		if hooks.Answer == nil {
			continue
		}
		if o, err := hooks.Answer(ctx, s, r); err != nil {
			return fsm.Outcome{}, err
		} else if o != nil {
			return *o, nil
		}
	}
	prepared, p := s.prepare(ctx, r, grant)
	if err := ctx.Err(); err != nil { // an interrupted check has no verdict
		return fsm.Outcome{}, err
	}
	if p != nil {
		if !r.Retry && s.isRetry(req.Command) { // an earlier attempt was applied meanwhile, and may have caused the refusal
			return s.Execute(ctx, req)
		}
		return fsm.Outcome{}, s.confirmRefusal(ctx, lead, p)
	}
	if d := prepared.Deliver; d != nil && s.released.Has(d.Claim) {
		return fsm.Outcome{}, &sup.Problem{Code: sup.CodeStale, Detail: "the node has given up this delivery"}
	}
	req.Command = prepared
	key := req.Command.Request.Key
	done, forget := s.node.waiters.Add(key)
	defer forget()
	res, err := lead.Driver.Ask(ctx, req.Command)
	if err != nil {
		return fsm.Outcome{}, unknownIfOver(err)
	}
	switch res.Status {
	case fsm.Refused:
		return fsm.Outcome{}, res.Problem
	case fsm.OK:
		return s.withOrphans(req.Command, *res.Outcome), nil
	case fsm.Stale: // a manifest from the config file that was already created
		return fsm.Outcome{Supervisor: req.Command.StartSupervisor.Spec.Name}, nil
	}
	if req.Committed {
		if o, known := s.committed(req.Command); known {
			return o, nil
		}
	}
	var o *fsm.Outcome
	var claim uint64
	s.replica.FSM.View(func(state *fsm.State) {
		o, _, _ = state.Outcome(key)
		claim = state.Claim(key)
	})
	switch d := req.Command.Deliver; {
	case d != nil && d.Claim == claim:
		return fsm.Outcome{Claim: claim}, nil
	case o == nil:
		o, err = s.await(ctx, lead, req.Command, done)
	}
	switch {
	case err != nil:
		return fsm.Outcome{}, err
	case o == nil: // the previous claim was released without sending, so claim again
		return s.Execute(ctx, req)
	}
	return s.withOrphans(req.Command, *o), nil
}

// confirmRefusal returns p unless the leadership is over, because the next leader may accept the command.
func (s *server) confirmRefusal(ctx context.Context, lead *election.Leadership, p *sup.Problem) error {
	if _, err := lead.Driver.ReadIndex(ctx); errors.Is(err, leader.ErrOver) {
		return s.node.router.NotLeader()
	}
	return p
}

// committed returns the reply to DoCommitted: the target of cmd. known is false if the ID of a new
// child is not available.
func (s *server) committed(cmd fsm.Command) (o fsm.Outcome, known bool) {
	s.replica.FSM.View(func(state *fsm.State) {
		k := request.Target(state, cmd)
		o.Index, o.Supervisor, o.Child = state.Index(), k.Supervisor, k.Child
	})
	return o, cmd.StartChild == nil || o.Child != ""
}

// await waits for the outcome of cmd or the loss of leadership.
func (s *server) await(ctx context.Context, lead *election.Leadership, cmd fsm.Command, done <-chan *fsm.Outcome) (*fsm.Outcome, error) {
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	var hang request.HangDetector
	for {
		select {
		case o := <-done:
			return o, nil
		case <-lead.Done:
			return nil, unknownIfOver(leader.ErrOver)
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-tick.C:
			var p *sup.Problem
			s.replica.FSM.View(func(state *fsm.State) { p = hang.Overdue(state, cmd, s.node.pauses.Time()) })
			if p != nil {
				return nil, p
			}
		}
	}
}

// withOrphans adds to the outcome of a stop the nodes on which a copy may still be running.
func (s *server) withOrphans(cmd fsm.Command, o fsm.Outcome) fsm.Outcome {
	if cmd.StopSupervisor == nil && cmd.StopChild == nil && cmd.TerminateChild == nil {
		return o
	}
	k := new(cmd).Concerns() // only this copy escapes
	s.replica.FSM.View(func(state *fsm.State) {
		orphans := state.OrphansOf(k)
		if k.Child == "" {
			orphans = state.Orphans("")
		}
		for _, orphan := range orphans {
			if orphan.Key.Supervisor == k.Supervisor && !slices.Contains(o.OrphanNodes, orphan.Node) {
				o.OrphanNodes = append(o.OrphanNodes, orphan.Node)
			}
		}
	})
	return o
}
