package node

import (
	"context"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/node/internal/request"
)

// MaxRequest is the size limit of an encoded command, in bytes. A manifest with 100,000 children
// takes about 6 MB.
const MaxRequest = request.MaxSize

// maxAsker bounds the length of a requester's name, in bytes.
const maxAsker = 128

// WithIdempotencyKey attaches an idempotency key to ctx. Retries of a change, call or cast with the
// same key take effect once, on any node or client and across restarts of the caller. Use each key for
// only one request.
func WithIdempotencyKey(ctx context.Context, key string) context.Context {
	return reqctx.WithIdempotencyKey(ctx, key)
}

// AtOnce makes stop, terminate and restart requests made with ctx kill children immediately,
// including those that are already stopping.
func AtOnce(ctx context.Context) context.Context { return reqctx.WithAtOnce(ctx) }

func atOnce(ctx context.Context) bool { return reqctx.AtOnce(ctx) }

type askerKey struct{}

// WithAsker attaches the requester's name to ctx. Events record it from cluster version 2 on.
func WithAsker(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, askerKey{}, strings.ToValidUTF8(name[:min(len(name), maxAsker)], ""))
}

func idempotencyKey(ctx context.Context) string { return reqctx.IdempotencyKey(ctx) }

// DefaultLeaderTimeout is how long a request waits for a leader when its context does not say otherwise.
const DefaultLeaderTimeout = request.DefaultLeaderTimeout

// WithLeaderTimeout sets how long Do and Read wait for a leader before failing with no_leader. Once
// a leader has accepted a request, only ctx limits the wait.
func WithLeaderTimeout(ctx context.Context, d time.Duration) context.Context {
	return request.WithLeaderTimeout(ctx, d)
}

type outageReadsKey struct{}

// withOutageReads lets the linearizable reads of a context return stale data if there is no leader.
func withOutageReads(ctx context.Context) context.Context {
	return context.WithValue(ctx, outageReadsKey{}, true)
}
