package request

import (
	"context"
	"errors"
	"sync"
	"time"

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

const (
	// backlogTurns bounds the refused requests that a Backlog retries at once. It is well below rpc.MaxCalls.
	backlogTurns = 256
	// maxTurn is how long a request counts towards that bound, because it may be waiting for one behind it.
	maxTurn = time.Second
)

// A Backlog queues the requests of one kind that were refused as busy. In a burst, they would otherwise
// all poll, and crowd out the requests that make progress.
type Backlog struct{ turns chan struct{} }

// NewBacklog returns an empty Backlog.
func NewBacklog() *Backlog { return &Backlog{make(chan struct{}, backlogTurns)} }

// Do is like RetryBusy, but waits for a turn if try is refused or other requests have been.
func (b *Backlog) Do(ctx context.Context, try func() error) error {
	if len(b.turns) == 0 {
		if err := try(); !errors.As(err, new(*sup.BusyError)) {
			return err
		}
	}
	select {
	case b.turns <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	endTurn := sync.OnceFunc(func() { <-b.turns })
	defer endTurn()
	defer time.AfterFunc(maxTurn, endTurn).Stop()
	return RetryBusy(ctx, try)
}
