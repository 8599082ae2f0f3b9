package secrets

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/health"
	"github.com/supnode/supnode/internal/manifest/envfile"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// A generated secret that nothing names is deleted once it is secretGrace old, which leaves time for
// the apply that it was created for.
const (
	secretGrace         = time.Hour
	secretSweepInterval = 10 * time.Minute
)

// answer answers a PutSecret that has an owner with the name of a secret that holds the value. It also
// answers the dry run of any other.
func (s *Service) answer(ctx context.Context, server service.Server, req service.Request) (*fsm.Outcome, error) {
	if put := req.Command.PutSecret; put == nil || put.Name != "" && !put.DryRun {
		return nil, nil
	}
	if err := server.CatchUp(ctx); err != nil {
		return nil, err
	}
	put := *req.Command.PutSecret
	if put.Name != "" {
		return &fsm.Outcome{}, s.checkSame(server, put)
	}
	var stored []*fsm.Secret
	server.View(func(state *fsm.State) {
		stored, put.Name = slices.Collect(state.Secrets()), state.NextSecret(put.Owner)
	})
	var changed []string
	if i := slices.IndexFunc(stored, func(x *fsm.Secret) bool {
		return x.Name == put.Compare && x.Owner == put.Owner
	}); i >= 0 && put.DryRun {
		value, err := s.Value(stored[i])
		if err != nil {
			return nil, err
		}
		changed = envfile.Changed(value, put.Value)
	}
	for _, x := range stored {
		if x.Owner != put.Owner {
			continue
		}
		if value, err := s.Value(x); err == nil && subtle.ConstantTimeCompare(value, put.Value) == 1 {
			return &fsm.Outcome{Secret: x.Name, Variables: changed}, nil
		}
	}
	switch {
	case put.DryRun:
		return &fsm.Outcome{Secret: fsm.PendingSecret(put.Owner), Variables: changed}, nil
	case req.Retry: // Apply would repeat an outcome that is not about put.Name
		return nil, &sup.Problem{
			Code:   sup.CodeConflict,
			Detail: fmt.Sprintf("no secret of %s has the value; try again with a new Idempotency-Key", put.Owner),
		}
	}
	req.Command.PutSecret = &put
	outcome, err := server.Execute(ctx, req.Envelope)
	outcome.Secret = put.Name
	return &outcome, err
}

// checkSame fails with a conflict if a put would replace another value.
func (s *Service) checkSame(server service.Server, put fsm.PutSecret) error {
	stored := lookUp(server, put.Name)
	if stored == nil {
		return nil
	}
	value, err := s.Value(stored)
	if err == nil && subtle.ConstantTimeCompare(value, put.Value) != 1 {
		return &sup.Problem{Code: sup.CodeConflict, Name: put.Name, Detail: fmt.Sprintf("secret %q exists with another value", put.Name)}
	}
	return err
}

// expire deletes the generated secrets that nothing names, until ctx is done.
func (s *Service) expire(ctx context.Context, server service.Server) {
	for poll.Sleep(ctx, secretSweepInterval) && ctx.Err() == nil {
		health.Report(ctx, "delete unused secrets", s.deleteUnused(ctx, server))
	}
}

// deleteUnused tries every unused secret, and returns the last failure.
func (s *Service) deleteUnused(ctx context.Context, server service.Server) (failure error) {
	var image *fsm.Image
	server.View(func(state *fsm.State) {
		for x := range state.Secrets() {
			if x.Owner != "" {
				image = state.Capture()
				return
			}
		}
	})
	if image == nil {
		return nil
	}
	for _, name := range image.UnusedSecrets(time.Now().Add(-secretGrace).UnixNano()) {
		_, err := s.host.Do(ctx, fsm.Command{DeleteSecret: &fsm.DeleteSecret{Name: name}}, "")
		if p, ok := errors.AsType[*sup.Problem](err); ok && (p.Code == sup.CodeConflict || p.Code == sup.CodeSecretNotFound) {
			continue // the secret has been named or deleted since
		}
		if err != nil && ctx.Err() == nil {
			s.host.Log.Warn("cannot delete an unused secret", "secret", name, "error", err)
			failure = err
		}
	}
	return failure
}
