package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/api/subscription"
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
// pass the ID of the last event handled. While all nodes are at their limit of streams, Follow waits, and
// warns through slog.Default.
//
// If the events after since are no longer retained, the error is a *supervisor.EventsCompactedError.
// Follow also fails if the token is rejected or no address has a trusted certificate.
func (c *Client) Follow(ctx context.Context, since uint64, f func(supervisor.Event) error) error {
	warned := false
	warnIfBusy := func(err error) (retry bool) {
		if errors.As(err, new(*supervisor.BusyError)) && !warned {
			warned = true
			slog.Warn("supnode event subscription gets no events until a node has room for its stream", "error", err)
		}
		return true
	}
	return c.FollowJSON(ctx, since, func(id uint64, raw json.RawMessage) error {
		warned = false
		var e supervisor.Event
		if err := json.Unmarshal(raw, &e); err != nil {
			return fmt.Errorf("decode event %d: %w", id, err)
		}
		return f(e)
	}, warnIfBusy)
}

// FollowJSON is like Follow, but passes each event as the node sent it. If retry is not nil, it is
// called whenever all addresses have failed with a transient error, and reports whether to continue.
func (c *Client) FollowJSON(
	ctx context.Context, since uint64, f func(id uint64, event json.RawMessage) error, retry func(error) bool,
) error {
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	var stopped error // by the consumer, as opposed to the connection
	err := poll.Until(ctx, func() (_ bool, err error) {
		since, err = c.http.Stream(ctx, since, func(e httpclient.Event) error {
			if stopped = contextError(ctx); stopped == nil {
				stopped = f(e.ID, e.Data)
			}
			return stopped
		})
		if stopped != nil || ctx.Err() != nil {
			return true, stopped
		}
		if (transient(err) || errors.As(err, new(*supervisor.BusyError))) && (retry == nil || retry(err)) {
			return false, nil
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
// slog.Default; use [Client.Follow] to handle them. stop waits for f to return, unless a callback calls it.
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
			if unreachable != nil && !transient(unreachable) {
				return true, unreachable
			}
			if unreachable != nil {
				since, unreachable = c.LastEvent(ctx)
				return false, nil
			}
			err := c.Follow(ctx, since, func(e supervisor.Event) error {
				subscription.Run(func() { f(e) })
				return nil
			})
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
		subscription.Wait(done)
	}
}
