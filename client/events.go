package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	transport "github.com/supnode/supnode/cli/client"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

// LastEvent returns the ID of the newest lifecycle event.
func (c *Client) LastEvent(ctx context.Context) (uint64, error) {
	page, err := fetch[struct {
		LastID uint64 `json:"last_id"`
	}](ctx, c, get("events").param("limit", "1"))
	return page.LastID, err
}

// Follow calls f for each event after since, in order and exactly once, until ctx is done or f
// returns an error. A since of 0 starts at the oldest retained event. If the connection breaks,
// Follow resumes on any node, for as long as that takes. To resume after a restart of the program,
// pass the ID of the last event handled.
//
// If the events after since are no longer retained, the error is a *supervisor.EventsCompactedError.
func (c *Client) Follow(ctx context.Context, since uint64, f func(supervisor.Event) error) error {
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	var stopped error // by the consumer, as opposed to the connection
	err := poll.Until(ctx, func() (_ bool, err error) {
		since, err = c.http.Stream(ctx, since, func(raw transport.Event) error {
			var e supervisor.Event
			if err := json.Unmarshal(raw.Data, &e); err != nil {
				stopped = fmt.Errorf("decode event %d: %w", raw.ID, err)
			} else if stopped = contextError(ctx); stopped == nil {
				stopped = f(e)
			}
			return stopped
		})
		if stopped != nil || transport.Passing(err) || errors.As(err, new(*supervisor.BusyError)) {
			return false, stopped
		}
		return true, err
	})
	if stopped == nil && ctx.Err() != nil {
		return contextError(ctx)
	}
	return err
}

// OnLifecycleEvent calls f for each new event, in order, on a separate goroutine. If the cluster is
// unreachable, it starts when the cluster returns. Missed events and fatal errors are logged to
// slog.Default; use [Client.Follow] to handle them. stop waits for f to return, so f must not call it.
func (c *Client) OnLifecycleEvent(f func(supervisor.Event)) (stop func()) {
	if f == nil {
		panic("client: OnLifecycleEvent: callback is nil")
	}
	ctx, cancel := context.WithCancel(c.open)
	since, unreachable := c.LastEvent(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		err := poll.Until(ctx, func() (bool, error) {
			if unreachable != nil && !transport.Passing(unreachable) {
				return true, unreachable
			}
			if unreachable != nil {
				since, unreachable = c.LastEvent(ctx)
				return false, nil
			}
			err := c.Follow(ctx, since, func(e supervisor.Event) error { f(e); return nil })
			if gap, ok := errors.AsType[*supervisor.EventsCompactedError](err); ok {
				slog.Warn("supnode event subscription missed events", "next", gap.Oldest)
				since, err = gap.Oldest-1, nil
			}
			return false, err
		})
		if ctx.Err() == nil {
			slog.Error("supnode event subscription ended", "error", err)
		}
	}()
	return func() {
		cancel()
		<-done
	}
}
