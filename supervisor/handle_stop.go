package supervisor

import "context"

// Optional Cluster methods. Adding them to Cluster would break existing implementations.
type (
	stopsChildren interface {
		StopChild(ctx context.Context, k Key) error
	}
	signalsChildren interface {
		SignalChild(ctx context.Context, k Key, signal string) error
	}
)

// StopChild stops a child without removing it. The child stays stopped until RestartChild (S47).
// The stop affects neither auto_shutdown nor the restart intensity.
func (h *Handle) StopChild(ctx context.Context, id ChildID) error {
	at, ok := h.at.(stopsChildren)
	if !ok {
		return InvalidSpec([]FieldError{{Location: "cluster", Message: "this Cluster does not implement StopChild"}})
	}
	return at.StopChild(ctx, Key{Supervisor: h.name, Child: id})
}

// SignalChild sends one of Signals to a command's main process. A resulting exit is handled like
// any unrequested exit. If the command is not running, the error is a *NotRunningError.
func (h *Handle) SignalChild(ctx context.Context, id ChildID, signal string) error {
	at, ok := h.at.(signalsChildren)
	if !ok {
		return InvalidSpec([]FieldError{{Location: "cluster", Message: "this Cluster does not implement SignalChild"}})
	}
	return at.SignalChild(ctx, Key{Supervisor: h.name, Child: id}, signal)
}
