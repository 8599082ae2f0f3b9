package request

import (
	"context"
	"errors"

	"github.com/supnode/supnode/internal/poll"
	sup "github.com/supnode/supnode/supervisor"
)

// RetryBusy repeats try, with backoff, while it fails with busy. It is for requests made on behalf
// of actors, thousands of which may start or stop at once.
func RetryBusy(ctx context.Context, try func() error) error {
	return poll.Until(ctx, func() (bool, error) {
		if err := try(); !errors.As(err, new(*sup.BusyError)) {
			return true, err
		}
		return false, nil
	})
}
