package stored

import "context"

type awaitedKey struct{}

// WithWaiter marks the context of a checkpoint for which a caller waits, so that the node does not delay it.
func WithWaiter(ctx context.Context) context.Context {
	return context.WithValue(ctx, awaitedKey{}, true)
}

// HasWaiter reports whether ctx derives from WithWaiter.
func HasWaiter(ctx context.Context) bool { return ctx.Value(awaitedKey{}) != nil }
