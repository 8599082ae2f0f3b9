package reqctx

import (
	"context"
	"strings"
)

// maxRequester bounds the length of a requester's name, in bytes.
const maxRequester = 128

type requesterKey struct{}

// WithRequester attaches the requester's name to ctx. Events record it from cluster version 2 on.
func WithRequester(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, requesterKey{}, strings.ToValidUTF8(name[:min(len(name), maxRequester)], ""))
}

// Requester returns the name attached to ctx, or "".
func Requester(ctx context.Context) string {
	name, _ := ctx.Value(requesterKey{}).(string)
	return name
}
