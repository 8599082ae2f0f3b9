package supervisor

import (
	"context"
	"encoding/json"
)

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
// The ref stays valid while the child is passive, so it can be cached.
func (h *Handle) GetOrStart(ctx context.Context, id ChildID, args ...any) (Ref, error) {
	at, ok := h.at.(interface {
		GetOrStartChild(context.Context, Key, []json.RawMessage) error
	})
	if !ok {
		return Ref{}, InvalidSpec([]FieldError{{Location: "cluster", Message: "this Cluster does not implement GetOrStartChild"}})
	}
	if err := at.GetOrStartChild(ctx, Key{Supervisor: h.name, Child: id}, Args(args...)); err != nil {
		return Ref{}, err
	}
	return h.at.Ref(h.name, id), nil
}
