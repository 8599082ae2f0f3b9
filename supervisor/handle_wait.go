package supervisor

import (
	"context"
	"errors"
	"fmt"

	"github.com/supnode/supnode/internal/poll"
)

// Optional Cluster methods, which nodes and clients have.
type (
	followsEvents interface {
		LastEvent(ctx context.Context) (uint64, error)
		Follow(ctx context.Context, since uint64, f func(Event) error) error
	}
	filtersChildren interface {
		ChildrenWithStatus(ctx context.Context, n Name, status Status) ([]ChildInfo, error)
	}
)

// Wait blocks until the supervisor has stopped, and returns why. The error is never nil:
//
//   - A *MaxRestartsExceededError means that the supervisor gave up. The message includes the last crash.
//   - A *SupervisorStoppedError has the reason of any other stop, which is ReasonShutdown after an
//     auto-shutdown.
//   - Any other error means that Wait cannot tell, for example because ctx is done, the node or client
//     was closed, or the supervisor was purged.
//
// Wait outlasts elections and the loss of a quorum. It returns at once if the supervisor is stopped. A
// sub-supervisor also stops whenever its parent restarts it.
func (h *Handle) Wait(ctx context.Context) error {
	var info Info
	err := poll.Until(ctx, func() (_ bool, err error) {
		info, err = h.awaitStop(ctx)
		if h.mayRecoverFrom(err) {
			return false, nil
		}
		return info.Status == StatusStopped, err
	})
	if err != nil {
		return err
	}
	if info.Reason != ReasonMaxRestartsExceeded {
		detail := fmt.Sprintf("supervisor %q has stopped (%s)", h.name, info.Reason)
		return &Problem{Code: CodeSupervisorStopped, Supervisor: h.name, Reason: info.Reason, Detail: detail}
	}
	in := info.Intensity
	detail := fmt.Sprintf("supervisor %q gave up after more than %d restarts within %s", h.name, in.MaxRestarts, in.Within)
	return &Problem{Code: CodeMaxRestartsExceeded, Supervisor: h.name, MaxRestarts: in.MaxRestarts, Within: in.Within, Detail: detail + h.lastCrash(ctx)}
}

var errStopped = errors.New("the supervisor has stopped")

// awaitStop returns the supervisor's status. If it is running, awaitStop first waits for the event of its stop,
// which polling would miss if another program started it again at once.
func (h *Handle) awaitStop(ctx context.Context) (Info, error) {
	events, ok := h.at.(followsEvents)
	if !ok {
		return h.Stats(ctx)
	}
	since, err := events.LastEvent(ctx)
	if err != nil {
		return Info{}, err
	}
	info, err := h.Stats(ctx)
	if err != nil || info.Status != StatusRunning { // a start that is undone emits no event
		return info, err
	}
	err = events.Follow(ctx, since, func(e Event) error {
		switch {
		case e.Supervisor != h.name:
		case e.Type == EventRestartIntensityExceeded && e.MaxRestarts != nil && e.Within != nil: // an apply may have changed them
			info.Intensity.MaxRestarts, info.Intensity.Within = *e.MaxRestarts, *e.Within
		case e.Type == EventSupervisorStopped:
			info.Status, info.Reason = StatusStopped, e.Reason
			return errStopped
		}
		return nil
	})
	if errors.Is(err, errStopped) {
		err = nil
	}
	return info, err
}

// mayRecoverFrom reports whether a read that failed with err may succeed later.
func (h *Handle) mayRecoverFrom(err error) bool {
	if node, ok := h.at.(interface{ Done() <-chan struct{} }); ok && poll.IsClosed(node.Done()) {
		return false // it reports no_leader from now on
	}
	return errors.As(err, new(*NoLeaderError)) || errors.As(err, new(*BusyError)) || errors.As(err, new(*EventsCompactedError))
}

// lastCrash describes the last crash of a child of the stopped supervisor, or returns "" if none is known.
func (h *Handle) lastCrash(ctx context.Context) string {
	at, ok := h.at.(filtersChildren)
	if !ok {
		return ""
	}
	ended, _ := at.ChildrenWithStatus(ctx, h.name, StatusEnded) // the stop matters more than its detail
	var last *ChildInfo
	for i, c := range ended {
		crashed := c.LastExit != nil && c.LastExit.Reason == ExitError
		if crashed && (last == nil || c.LastExit.At.After(last.LastExit.At)) {
			last = &ended[i]
		}
	}
	if last == nil {
		return ""
	}
	return fmt.Sprintf("; child %q crashed last: %s", last.ID, last.LastExit.Detail)
}
