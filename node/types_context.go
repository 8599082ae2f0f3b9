package node

import (
	"context"
	"time"

	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/node/internal/request"
)

// WithIdempotencyKey attaches an idempotency key to ctx. Retries of a change, call or cast with the
// same key take effect once, on any node or client and across restarts of the caller. Use each key for
// only one request.
func WithIdempotencyKey(ctx context.Context, key string) context.Context {
	return reqctx.WithIdempotencyKey(ctx, key)
}

func idempotencyKey(ctx context.Context) string { return reqctx.IdempotencyKey(ctx) }

// WithLeaderTimeout sets how long requests wait for a leader before failing with no_leader. The default
// is 10 s. Once a leader has accepted a request, only ctx limits the wait.
func WithLeaderTimeout(ctx context.Context, d time.Duration) context.Context {
	return request.WithLeaderTimeout(ctx, d)
}

type outageReadsKey struct{}

// withOutageReads lets the linearizable reads of a context return stale data if there is no leader.
func withOutageReads(ctx context.Context) context.Context {
	return context.WithValue(ctx, outageReadsKey{}, true)
}
