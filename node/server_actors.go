package node

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/node/internal/consensus/election"
	sup "github.com/supnode/supnode/supervisor"
)

// handleCheckpoints proposes checkpoints concurrently so that they share log entries.
func (s *server) handleCheckpoints(ctx context.Context, all []fsm.Checkpoint) ([]*sup.Problem, error) {
	lead := s.election.Leadership()
	if lead == nil {
		return nil, s.node.router.NotLeader()
	}
	refused, errs := make([]*sup.Problem, len(all)), make([]error, len(all))
	var wg sync.WaitGroup
	for i := range all {
		wg.Go(func() { refused[i], errs[i] = s.proposeCheckpoint(ctx, lead, &all[i]) })
	}
	wg.Wait()
	for _, err := range errs {
		if err != nil { // lost leadership or canceled; retrying the whole batch is safe
			return nil, err
		}
	}
	return refused, nil
}

func (s *server) proposeCheckpoint(ctx context.Context, lead *election.Leadership, c *fsm.Checkpoint) (*sup.Problem, error) {
	cmd := fsm.Command{Checkpoint: c}
	if err := s.CheckVersion(cmd); err != nil {
		if p, ok := errors.AsType[*sup.Problem](err); ok {
			return p, nil // the rest of the batch is unaffected
		}
		return nil, err
	}
	r, err := lead.Driver.Ask(ctx, cmd)
	if err == nil && r.Status == fsm.Stale {
		return &sup.Problem{Code: sup.CodeStale, Supervisor: c.Key.Supervisor, Child: c.Key.Child,
			Detail: fmt.Sprintf("another incarnation of %s is running or has saved a newer checkpoint", c.Key)}, nil
	}
	return r.Problem, unknownIfOver(err)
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
