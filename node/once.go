package node

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"

	"github.com/supnode/supnode/node/internal/actors/delivery"
	sup "github.com/supnode/supnode/supervisor"
)

// Once runs an operation at most once per idempotency key in the whole cluster, and returns the
// first result to every caller with that key. It is for changes that Do cannot express, such as
// TransferLeadership. request identifies the operation and its arguments; reusing a key with
// another request fails with idempotency_key_reused.
func (n *Node) Once(ctx context.Context, key string, request []byte, run func(context.Context) (json.RawMessage, error)) (json.RawMessage, error) {
	if key == "" {
		return run(ctx)
	}
	unknown := &sup.Problem{Code: sup.CodeOutcomeUnknown, Detail: "the request may have taken effect; " +
		"retry with the same Idempotency-Key, and if this error persists, check the cluster's state"}
	var uncertain atomic.Pointer[sup.Problem]
	reply, err := n.deliveries.Once(ctx, delivery.Message{Value: request}, key, func(detached context.Context) (json.RawMessage, error) {
		reply, err := run(context.WithValue(detached, askerKey{}, ctx.Value(askerKey{})))
		if p, ok := errors.AsType[*sup.Problem](err); ok && p.MayCommit {
			uncertain.Store(p)
			return nil, unknown // no_leader would release the key, and a retry could run twice
		}
		return reply, err
	})
	if p := uncertain.Load(); p != nil {
		return nil, p
	}
	if p, ok := errors.AsType[*sup.Problem](err); ok && p.Code == sup.CodeOutcomeUnknown {
		return nil, unknown // the original detail refers to a message and a child
	}
	return reply, err
}
