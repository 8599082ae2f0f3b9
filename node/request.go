package node

import (
	"context"
	"strings"
	"time"

	"github.com/supnode/supnode/node/internal/request"
)

// MaxRequest bounds a change that is asked for, in bytes as the log has it. A manifest of 100,000 children has about six
// million.
const MaxRequest = request.MaxSize

// maxAsker bounds the name of who asks, in bytes.
const maxAsker = 128

type idempotencyKeyKey struct{}

// WithIdempotencyKey gives the next change that is asked for with ctx a key: asked again with the same key, on any node and
// also after the program has died in between, it has its effect once (S36). One key is for one request.
func WithIdempotencyKey(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, idempotencyKeyKey{}, key)
}

type atOnceKey struct{}

// AtOnce has whatever is stopped, terminated or restarted with ctx killed at once (S48), also what is being stopped already.
func AtOnce(ctx context.Context) context.Context { return context.WithValue(ctx, atOnceKey{}, true) }

func atOnce(ctx context.Context) bool { return ctx.Value(atOnceKey{}) != nil }

type askerKey struct{}

// WithAsker says who asks for what is asked for with ctx: the events name them, once the cluster has version 2.
func WithAsker(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, askerKey{}, strings.ToValidUTF8(name[:min(len(name), maxAsker)], ""))
}

func idempotencyKey(ctx context.Context) string {
	key, _ := ctx.Value(idempotencyKeyKey{}).(string)
	return key
}

// DefaultLeaderTimeout is how long a request waits for a leader when its context does not say otherwise.
const DefaultLeaderTimeout = request.DefaultLeaderTimeout

// WithLeaderTimeout bounds how long Do and Read wait for a leader before they fail with no_leader.
// What a leader has accepted is waited for as long as ctx lives.
func WithLeaderTimeout(ctx context.Context, d time.Duration) context.Context {
	return request.WithLeaderTimeout(ctx, d)
}
