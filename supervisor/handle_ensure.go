package supervisor

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/internal/reqctx"
)

// Ensure returns a handle to the supervisor o.Name once it is running, starting it if necessary.
// Any number of programs may call it concurrently. An existing supervisor is left unchanged even if
// o differs; use [Handle.Apply] to update it.
//
// A stopped supervisor is resumed, even if an operator stopped it, because starting it again would
// discard its dynamic children and all checkpoints. To start without them, call [Handle.Purge] first.
func Ensure(ctx context.Context, at Cluster, o Options) (*Handle, error) {
	if o.Name == "" {
		return nil, InvalidSpec([]FieldError{{Location: "name", Message: "Ensure requires a supervisor name"}})
	}
	ctx = reqctx.WithIdempotencyKey(ctx, "") // it makes several requests, and is idempotent itself
	h := newHandle(at, o.Name)
	err := poll.Until(ctx, func() (bool, error) {
		info, err := h.Stats(ctx)
		switch {
		case errors.As(err, new(*SupervisorNotFoundError)):
		case err != nil || info.Status != StatusStopped:
			return info.Status == StatusRunning, err
		default:
			switch err := h.Resume(ctx); {
			case err == nil && info.Reason != ReasonMaxRestartsExceeded && info.Reason != ReasonStepLimitExceeded:
				return true, h.startTemporary(ctx, o)
			case errors.As(err, new(*ConflictError)): // another caller was first
				return false, nil
			case !errors.As(err, new(*NotRetainedError)) && !errors.As(err, new(*OlderNodesError)):
				return true, err
			}
		}
		if _, err = at.StartSupervisor(ctx, o); errors.As(err, new(*DuplicateSupervisorError)) {
			return false, nil
		}
		return true, err
	})
	if err != nil {
		return nil, err
	}
	return h, nil
}

// startTemporary starts the temporary children of o, which a resume omits. After an orderly stop, they
// run again as in the first start.
func (h *Handle) startTemporary(ctx context.Context, o Options) error {
	for _, c := range o.Children {
		if c.Restart != Temporary || c.Count != nil || c.PerNode { // only an apply can add a replica set
			continue
		}
		if _, err := h.StartChild(ctx, c); err != nil && !errors.As(err, new(*DuplicateChildError)) {
			return err
		}
	}
	return nil
}

// newHandle unwraps the Cluster that actors use, which would hide the optional methods.
func newHandle(at Cluster, name Name) *Handle {
	if wrapper, ok := at.(interface{ Unwrap() Cluster }); ok {
		at = wrapper.Unwrap()
	}
	return &Handle{at, name}
}

// GetOrStart returns the child with the given ID once it is running. A missing child is created
// from the template of a simple_one_for_one supervisor, with args appended to the template's.
// Concurrent calls on any nodes create one child; args are ignored if it exists. A passive child
// is activated, but a manually stopped child yields a *NotRunningError.
//
// The ref stays valid while the child is passive, so it can be cached. GetOrStart is safe to repeat,
// and leaves an idempotency key in ctx for the message that follows.
func (h *Handle) GetOrStart(ctx context.Context, id ChildID, args ...any) (Ref, error) {
	at, ok := h.at.(interface {
		GetOrStartChild(context.Context, Key, []json.RawMessage) error
	})
	if !ok {
		return Ref{}, InvalidSpec([]FieldError{{Location: "cluster", Message: "this Cluster does not implement GetOrStartChild"}})
	}
	ctx = reqctx.WithIdempotencyKey(ctx, "")
	if err := at.GetOrStartChild(ctx, Key{Supervisor: h.name, Child: id}, Args(args...)); err != nil {
		return Ref{}, err
	}
	return h.at.Ref(h.name, id), nil
}
