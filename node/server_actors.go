package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/supnode/supnode/fsm"
	sup "github.com/supnode/supnode/supervisor"
)

// handleCheckpoints proposes checkpoints together so that they share log entries.
func (s *server) handleCheckpoints(ctx context.Context, all []fsm.Checkpoint) ([]*sup.Problem, error) {
	lead := s.election.Leadership()
	if lead == nil {
		return nil, s.node.router.NotLeader()
	}
	refused, commands := make([]*sup.Problem, len(all)), make([]fsm.Command, 0, len(all))
	for i := range all {
		cmd := fsm.Command{Checkpoint: &all[i]}
		if err := s.CheckVersion(cmd); err == nil {
			commands = append(commands, cmd)
		} else if !errors.As(err, &refused[i]) { // a problem leaves the rest of the batch unaffected
			return nil, err
		}
	}
	results, err := lead.Driver.AskAll(ctx, commands)
	if err != nil { // lost leadership or canceled; retrying the whole batch is safe
		return nil, unknownIfOver(err)
	}
	for i := range all {
		if refused[i] == nil {
			refused[i], results = checkpointProblem(all[i].Key, results[0]), results[1:]
		}
	}
	return refused, nil
}

// checkpointProblem returns the reason why a checkpoint was not saved, or nil.
func checkpointProblem(k sup.Key, r fsm.Result) *sup.Problem {
	if r.Status == fsm.Stale {
		return &sup.Problem{Code: sup.CodeStale, Supervisor: k.Supervisor, Child: k.Child,
			Detail: fmt.Sprintf("another incarnation of %s is running or has saved a newer checkpoint", k)}
	}
	return r.Problem
}

func (s *server) handleDelivered(ctx context.Context, d fsm.Delivered) (r deliveredReply, err error) {
	lead := s.election.Leadership()
	if lead == nil {
		return r, s.node.router.NotLeader()
	}
	if d.Outcome == nil {
		s.released.Add(d.Claim)
	}
	if _, err := lead.Driver.Ask(ctx, fsm.Command{Delivered: &d}); err != nil {
		return r, err
	}
	s.replica.FSM.View(func(state *fsm.State) { r.Outcome, _, _ = state.Outcome(d.Request) })
	return r, nil
}

// dropLost closes the message streams to a failed node.
func (s *server) dropLost(e sup.Event) {
	if e.Type == sup.EventNodeFailureDetected {
		s.node.courier.Drop(e.Node)
	}
}
