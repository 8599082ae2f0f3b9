package actor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/supervisor"
)

// maxStarts bounds the attempts to reach a key that is deleted whenever it has been created.
const maxStarts = 16

// sendOrStart sends a message to a ref made with OrStart, and creates the key if it is missing.
func sendOrStart(ctx context.Context, to Ref, send func(context.Context, Ref) error) error {
	s, _, _, err := resolve(ctx, &to)
	if err != nil {
		return err
	}
	if _, bounded := ctx.Deadline(); !bounded && s.o.CallTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = s.pauses.WithTimeout(ctx, s.o.CallTimeout)
		defer cancel()
	}
	cluster, ok := s.o.Cluster.(interface {
		GetOrStartChild(context.Context, supervisor.Key, []json.RawMessage) error
	})
	for starts := 0; ; starts++ {
		err := send(ctx, to.PinnedTo(0))
		if !ok || starts == maxStarts || !errors.Is(err, ErrGone) || errors.As(err, new(*HandlerError)) {
			return err
		}
		err = cluster.GetOrStartChild(reqctx.WithIdempotencyKey(ctx, ""), supervisor.KeyOf(to.Key()), nil)
		switch {
		case err == nil:
		case errors.As(err, new(*supervisor.ChildNotFoundError)): // it deleted itself before its start was confirmed
		case errors.Is(err, context.Canceled):
			return err
		default:
			return fmt.Errorf("%w: cannot start %s: %w", ErrGone, to.Key(), err)
		}
	}
}

func (t CallMessage[Q, R]) callOrStart(ctx context.Context, to Ref, q Q) (r R, err error) {
	err = sendOrStart(ctx, to, func(ctx context.Context, to Ref) (err error) {
		r, err = t.Call(ctx, to, q)
		return err
	})
	return r, err
}

func (t CastMessage[Q]) castOrStart(ctx context.Context, to Ref, q Q) error {
	return sendOrStart(ctx, to, func(ctx context.Context, to Ref) error { return t.Cast(ctx, to, q) })
}
