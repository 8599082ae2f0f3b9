package reqctx

import (
	"context"
	"time"
)

type (
	forwardingKey    struct{}
	leaderTimeoutKey struct{}
)

// WithForwarding marks the calls of a context as requests that a node passes on to the leader. They get no
// default deadline, so the caller must cancel them if it loses the leader.
func WithForwarding(ctx context.Context) context.Context {
	return context.WithValue(ctx, forwardingKey{}, true)
}

// Forwarding reports whether ctx derives from WithForwarding.
func Forwarding(ctx context.Context) bool { return ctx.Value(forwardingKey{}) != nil }

// DefaultLeaderTimeout is how long a request waits for a leader unless its context says otherwise.
const DefaultLeaderTimeout = 10 * time.Second

// WithLeaderTimeout sets how long requests made with ctx wait for a leader.
func WithLeaderTimeout(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, leaderTimeoutKey{}, d)
}

// LeaderTimeout returns the argument of WithLeaderTimeout, if any.
func LeaderTimeout(ctx context.Context) (d time.Duration, ok bool) {
	d, ok = ctx.Value(leaderTimeoutKey{}).(time.Duration)
	return d, ok
}
