package request

import (
	"context"
	"time"
)

// DefaultLeaderTimeout is how long a request waits for a leader unless its context says otherwise.
const DefaultLeaderTimeout = 10 * time.Second

type leaderTimeoutKey struct{}

// WithLeaderTimeout sets how long requests made with ctx wait for a leader.
func WithLeaderTimeout(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, leaderTimeoutKey{}, d)
}

// LeaderTimeout returns how long requests made with ctx wait for a leader.
func LeaderTimeout(ctx context.Context) time.Duration {
	if d, ok := ctx.Value(leaderTimeoutKey{}).(time.Duration); ok {
		return d
	}
	return DefaultLeaderTimeout
}
