package supervisor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/internal/reqctx"
)

// Ensure returns a handle to the supervisor o.Name once it is running, starting it if necessary.
// Any number of programs may call it concurrently. A running supervisor is left unchanged even if
// o differs; use [Handle.Apply] to update it.
//
// A stopped supervisor that has data is resumed, even if an operator stopped it. Unless it had exceeded
// its restart intensity, o is then applied without removing any child. To start empty, call
// [Handle.Purge] first.
func Ensure(ctx context.Context, at Cluster, o Options) (*Handle, error) {
	if o.Name == "" {
		return nil, InvalidSpec([]FieldError{{Location: "name", Message: "Ensure requires a supervisor name"}})
	}
	ctx = reqctx.WithIdempotencyKey(ctx, "") // it makes several requests, and is idempotent itself
	h := newHandle(at, o.Name)
	_, resumable := h.at.(HistoryCluster)
	err := poll.Until(ctx, func() (bool, error) {
		info, err := h.Stats(ctx)
		crashed := info.Reason == ReasonMaxRestartsExceeded || info.Reason == ReasonStepLimitExceeded
		switch {
		case errors.As(err, new(*SupervisorNotFoundError)):
		case err != nil || info.Status != StatusStopped:
			return info.Status == StatusRunning, err
		case crashed, *cmp.Or(info.HasData, &resumable): // fakes and older leaders do not set HasData
			if !crashed {
				if err := h.checkKeepingChildren(ctx, o); err != nil {
					return true, err
				}
			}
			switch err := h.Resume(ctx); {
			case err == nil && !crashed:
				return true, h.applyKeepingChildren(ctx, o)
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

// checkKeepingChildren refuses options that applyKeepingChildren could not apply. Once the supervisor has
// resumed, a repeated Ensure would report success without them.
func (h *Handle) checkKeepingChildren(ctx context.Context, o Options) error {
	current, err := h.Export(ctx, 0)
	if err != nil {
		return nil // Resume reports the cause
	}
	next := keepChildren(o, current.Manifest).WithDefaults()
	wrong := next.Validate()
	if next.Strategy != current.Manifest.WithDefaults().Strategy {
		wrong = []FieldError{{Location: "strategy", Message: "differs from that of the stopped supervisor"}}
	}
	if len(wrong) == 0 {
		return nil
	}
	return fmt.Errorf("cannot combine the options with the stopped supervisor %s, so Resume or Purge it first: %w", h.name, InvalidSpec(wrong))
}

// applyKeepingChildren applies o unless the supervisor has stopped again, when an apply would erase it.
func (h *Handle) applyKeepingChildren(ctx context.Context, o Options) error {
	return poll.Until(ctx, func() (bool, error) {
		current, err := h.Export(ctx, 0)
		if running, statusErr := h.IsRunning(ctx); !running {
			return true, statusErr
		}
		if err == nil {
			_, err = h.ApplyIfMatch(ctx, keepChildren(o, current.Manifest), current.ETag)
		}
		if errors.As(err, new(*ETagMismatchError)) {
			return false, nil
		}
		return true, err
	})
}

// keepChildren returns next with the children of current whose checkpoints it would delete.
func keepChildren(next, current Spec) Spec {
	children, places := slices.Clone(next.Children), next.positions(current)
	for i, old := range current.Children {
		if places[i] < 0 {
			children = append(children, old)
			continue
		}
		c := &children[places[i]]
		if c.PerNode != old.PerNode || (c.Count == nil) != (old.Count == nil) || (c.Supervisor == nil) != (old.Supervisor == nil) {
			*c = old
		}
		if c.Count != nil {
			c.Count = new(max(*c.Count, *old.Count))
		}
		if c.Supervisor != nil {
			c.Supervisor = new(keepChildren(*c.Supervisor, *old.Supervisor))
		}
	}
	next.Children = children
	return next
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
