package request

import (
	"context"
	"time"

	"github.com/supnode/supnode/internal/api/reqctx"
)

// WithLeaderTimeout sets how long requests made with ctx wait for a leader.
func WithLeaderTimeout(ctx context.Context, d time.Duration) context.Context {
	return reqctx.WithLeaderTimeout(ctx, d)
}

// LeaderTimeout returns how long requests made with ctx wait for a leader.
func LeaderTimeout(ctx context.Context) time.Duration {
	if d, ok := reqctx.LeaderTimeout(ctx); ok {
		return d
	}
	return reqctx.DefaultLeaderTimeout
}
