package node

import (
	"context"
	"strings"
	"time"

	"github.com/supnode/supnode/node/internal/request"
)

// MaxRequest is the size limit of an encoded command, in bytes. A manifest with 100,000 children
// takes about 6 MB.
const MaxRequest = request.MaxSize

// maxAsker bounds the length of a requester's name, in bytes.
const maxAsker = 128

type idempotencyKeyKey struct{}

// WithIdempotencyKey attaches an idempotency key to ctx. Retries with the same key take effect
// once, on any node and across restarts of the caller. Use each key for only one request.
func WithIdempotencyKey(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, idempotencyKeyKey{}, key)
}

type atOnceKey struct{}

// AtOnce makes stop, terminate and restart requests made with ctx kill children immediately,
// including those that are already stopping.
func AtOnce(ctx context.Context) context.Context { return context.WithValue(ctx, atOnceKey{}, true) }

func atOnce(ctx context.Context) bool { return ctx.Value(atOnceKey{}) != nil }

type askerKey struct{}

// WithAsker attaches the requester's name to ctx. Events record it from cluster version 2 on.
func WithAsker(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, askerKey{}, strings.ToValidUTF8(name[:min(len(name), maxAsker)], ""))
}

func idempotencyKey(ctx context.Context) string {
	key, _ := ctx.Value(idempotencyKeyKey{}).(string)
	return key
}

// DefaultLeaderTimeout is how long a request waits for a leader when its context does not say otherwise.
const DefaultLeaderTimeout = request.DefaultLeaderTimeout

// WithLeaderTimeout sets how long Do and Read wait for a leader before failing with no_leader. Once
// a leader has accepted a request, only ctx limits the wait.
func WithLeaderTimeout(ctx context.Context, d time.Duration) context.Context {
	return request.WithLeaderTimeout(ctx, d)
}
