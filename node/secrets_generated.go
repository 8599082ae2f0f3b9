package node

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/consensus/election"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/node/leader"
	sup "github.com/supnode/supnode/supervisor"
)

// A generated secret that nothing names is deleted once it is secretGrace old, which leaves time for
// the apply that it was created for.
const (
	secretGrace         = time.Hour
	secretSweepInterval = 10 * time.Minute
)

// generateSecret answers a PutSecret that has an owner with the name of a secret that holds the value.
func (s *server) generateSecret(ctx context.Context, lead *election.Leadership, req request.Envelope) (Outcome, error) {
	if _, err := lead.Driver.ReadIndex(ctx); errors.Is(err, leader.ErrOver) {
		return Outcome{}, s.node.router.NotLeader()
	} else if err != nil {
		return Outcome{}, err
	}
	put := *req.Command.PutSecret
	var stored []*fsm.Secret
	var retry bool
	s.replica.FSM.View(func(state *fsm.State) {
		stored, put.Name = slices.Collect(state.Secrets()), state.NextSecret(put.Owner)
		retry = state.RequestHash(req.Command.Request.Key) != nil
	})
	for _, x := range stored {
		if x.Owner != put.Owner {
			continue
		}
		if value, err := s.node.keys.Value(x); err == nil && subtle.ConstantTimeCompare(value, put.Value) == 1 {
			return Outcome{Secret: x.Name}, nil
		}
	}
	switch {
	case put.DryRun:
		return Outcome{Secret: fsm.PendingSecret(put.Owner)}, nil
	case retry: // Apply would repeat an outcome that is not about put.Name
		return Outcome{}, &sup.Problem{Code: sup.CodeConflict, Detail: fmt.Sprintf("no secret of %s has the value; try again with a new Idempotency-Key", put.Owner)}
	}
	req.Command.PutSecret = &put
	outcome, err := s.execute(ctx, req)
	outcome.Secret = put.Name
	return outcome, err
}

// expireSecrets deletes the generated secrets that nothing names, until ctx is done.
func (s *server) expireSecrets(ctx context.Context) {
	for poll.Sleep(ctx, secretSweepInterval) && ctx.Err() == nil {
		var image *fsm.Image
		s.replica.FSM.View(func(state *fsm.State) {
			for x := range state.Secrets() {
				if x.Owner != "" {
					image = state.Capture()
					return
				}
			}
		})
		if image == nil {
			continue
		}
		for _, name := range image.UnusedSecrets(time.Now().Add(-secretGrace).UnixNano()) {
			// Apply refuses if a supervisor has named the secret since.
			if err := s.node.DeleteSecret(ctx, name); err != nil {
				s.node.log.Debug("cannot delete an unused secret", "secret", name, "error", err)
			}
		}
	}
}
