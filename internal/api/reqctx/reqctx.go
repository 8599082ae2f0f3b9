// Package reqctx carries request options in a context, so that they mean the same to an embedded
// node and to a client.
package reqctx

import (
	"context"
	"time"
)

type (
	atOnceKey    struct{}
	keepDataKey  struct{}
	nextLeaseKey struct{}
)

// SenderKey is the context key under which package actor finds the actor that sends a message. An
// idempotency key shares it, as a [*Keyed], so that a message costs only one lookup.
type SenderKey struct{}

// Keyed is an idempotency key, with the value of [SenderKey] that it hides.
type Keyed struct {
	Key    string
	Sender any
}

// WithIdempotencyKey attaches an idempotency key to ctx.
func WithIdempotencyKey(ctx context.Context, key string) context.Context {
	sender := ctx.Value(SenderKey{})
	if outer, ok := sender.(*Keyed); ok {
		sender = outer.Sender
	}
	return context.WithValue(ctx, SenderKey{}, &Keyed{key, sender})
}

// IdempotencyKey returns the key attached to ctx, or "".
func IdempotencyKey(ctx context.Context) string {
	if k, ok := ctx.Value(SenderKey{}).(*Keyed); ok {
		return k.Key
	}
	return ""
}

// WithAtOnce marks stops requested with ctx as immediate.
func WithAtOnce(ctx context.Context) context.Context {
	return context.WithValue(ctx, atOnceKey{}, true)
}

// AtOnce reports whether ctx was marked by WithAtOnce.
func AtOnce(ctx context.Context) bool { return ctx.Value(atOnceKey{}) != nil }

// WithKeepData makes a start requested with ctx keep the data of the stopped supervisor that it replaces,
// and a stop keep that of a declared sub-supervisor.
func WithKeepData(ctx context.Context) context.Context {
	return context.WithValue(ctx, keepDataKey{}, true)
}

// KeepData reports whether ctx was marked by WithKeepData.
func KeepData(ctx context.Context) bool { return ctx.Value(keepDataKey{}) != nil }

// WithBriefInfo lets the description of a supervisor that is requested with ctx omit the fields whose cost
// grows with its children, such as its health.
func WithBriefInfo(ctx context.Context) context.Context {
	return context.WithValue(ctx, briefInfoKey{}, true)
}

// BriefInfo reports whether ctx was marked by WithBriefInfo.
func BriefInfo(ctx context.Context) bool { return ctx.Value(briefInfoKey{}) != nil }

type briefInfoKey struct{}

// WithNextLease has a server that restarts in place derive its election timeout from a lease_ttl that
// is about to be set.
func WithNextLease(ctx context.Context, ttl time.Duration) context.Context {
	return context.WithValue(ctx, nextLeaseKey{}, ttl)
}

// NextLease returns the lease_ttl attached to ctx, or 0.
func NextLease(ctx context.Context) time.Duration {
	ttl, _ := ctx.Value(nextLeaseKey{}).(time.Duration)
	return ttl
}
