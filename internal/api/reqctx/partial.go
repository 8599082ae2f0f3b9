package reqctx

import "context"

type partialManifestKey struct{}

// WithPartialManifest lets an export omit the settings that this release does not know, instead of failing. It is for
// callers that only inspect the manifest, and neither print it nor send it back.
func WithPartialManifest(ctx context.Context) context.Context {
	return context.WithValue(ctx, partialManifestKey{}, true)
}

// PartialManifest reports whether ctx derives from WithPartialManifest.
func PartialManifest(ctx context.Context) bool { return ctx.Value(partialManifestKey{}) != nil }
