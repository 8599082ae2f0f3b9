// Package reqctx carries request options in a context, so that they mean the same to an embedded
// node and to a client.
package reqctx

import "context"

type (
	idempotencyKey struct{}
	atOnceKey      struct{}
)

// WithIdempotencyKey attaches an idempotency key to ctx.
func WithIdempotencyKey(ctx context.Context, key string) context.Context {
	return context.WithValue(ctx, idempotencyKey{}, key)
}

// IdempotencyKey returns the key attached to ctx, or "".
func IdempotencyKey(ctx context.Context) string {
	key, _ := ctx.Value(idempotencyKey{}).(string)
	return key
}

// WithAtOnce marks stops requested with ctx as immediate.
func WithAtOnce(ctx context.Context) context.Context {
	return context.WithValue(ctx, atOnceKey{}, true)
}

// AtOnce reports whether ctx was marked by WithAtOnce.
func AtOnce(ctx context.Context) bool { return ctx.Value(atOnceKey{}) != nil }
