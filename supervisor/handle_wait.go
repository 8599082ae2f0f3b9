package supervisor

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/internal/api/reqctx"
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
//   - A *MaxRestartsExceededError means that the supervisor gave up. The message includes the last crash
//     in its tree.
//   - A *SupervisorStoppedError has the reason of any other stop, which is ReasonShutdown after an
//     auto-shutdown.
//   - Any other error means that Wait cannot tell, for example because ctx is done, the node or client
//     was closed, or the supervisor was purged. If the node has failed, as on a full disk, the error wraps the cause.
//
// Wait outlasts elections and the loss of a quorum. It returns at once if the supervisor is stopped. A
// sub-supervisor also stops whenever its parent restarts it.
func (h *Handle) Wait(ctx context.Context) error {
	var info Info
	var crashedIn Name
	err := poll.Until(ctx, func() (_ bool, err error) {
		info, err = h.awaitStop(ctx, &crashedIn)
		if h.mayRecoverFrom(err) {
			return false, nil
		}
		return info.Status == StatusStopped, err
	})
	if err != nil {
		return h.withNodeFailure(err)
	}
	if info.Reason != ReasonMaxRestartsExceeded {
		detail := fmt.Sprintf("supervisor %q has stopped (%s)", h.name, info.Reason)
		return &Problem{Code: CodeSupervisorStopped, Supervisor: h.name, Reason: info.Reason, Detail: detail}
	}
	in := info.Intensity
	detail := fmt.Sprintf("supervisor %q gave up after more than %d restarts within %s", h.name, in.MaxRestarts, in.Within)
	return &Problem{
		Code: CodeMaxRestartsExceeded, Supervisor: h.name, MaxRestarts: in.MaxRestarts,
		Within: in.Within, Detail: detail + h.lastCrash(ctx, crashedIn, in.Within),
	}
}

var errStopped = errors.New("the supervisor has stopped")

// awaitStop returns the supervisor's status. If it is running, awaitStop first waits for the event of its stop,
// which polling would miss if another program started it again at once. Meanwhile it sets crashedIn to the
// supervisor of each worker that crashes further down.
func (h *Handle) awaitStop(ctx context.Context, crashedIn *Name) (Info, error) {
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
		case e.Type == EventChildStopped && e.Reason == string(ExitError) && isBelow(e.Supervisor, h.name):
			if !isBelow(*crashedIn, e.Supervisor) { // otherwise an earlier crash is escalating
				*crashedIn = e.Supervisor
			}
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

func isBelow(n, ancestor Name) bool { return strings.HasPrefix(string(n), string(ancestor)+"/") }

// withNodeFailure adds to err the failure that has shut the node down, if any.
func (h *Handle) withNodeFailure(err error) error {
	if node, ok := h.at.(interface{ Err() error }); ok && node.Err() != nil {
		return fmt.Errorf("%w: %w", err, node.Err())
	}
	return err
}

// maxSearched bounds the supervisors in which lastCrash looks.
const maxSearched = 100

// lastCrash describes the crash that made the supervisor give up, or returns "" if none is known. crashedIn,
// if set, is a sub-supervisor in which a worker has crashed. window is that of the restart limit.
func (h *Handle) lastCrash(ctx context.Context, crashedIn Name, window Duration) string {
	at, ok := h.at.(filtersChildren)
	if !ok {
		return ""
	}
	var last *ChildInfo
	var returned time.Time // the last normal exit of a permanent child, which also counts as a restart
	for _, name := range h.failedSupervisors(ctx, crashedIn) {
		ended, _ := at.ChildrenWithStatus(ctx, name, StatusEnded)
		for i, c := range ended {
			switch exit := c.LastExit; {
			case exit == nil:
			case exit.Reason == ExitError && (last == nil || exit.At.After(last.LastExit.At)):
				last = &ended[i]
			case exit.Reason == ExitNormal && c.Restart == Permanent && exit.At.After(returned):
				returned = exit.At
			}
		}
	}
	if last == nil || returned.Sub(last.LastExit.At) > window.Std() {
		return ""
	}
	child := strings.TrimPrefix(string(last.Supervisor.Sub(last.ID)), string(h.name)+"/")
	return fmt.Sprintf("; child %q crashed last: %s", child, last.LastExit.Detail)
}

// failedSupervisors returns the supervisor and the sub-supervisors from which a crash can have escalated
// to it. The others were merely stopped by their parents.
func (h *Handle) failedSupervisors(ctx context.Context, crashedIn Name) []Name {
	var below []Name // parents precede their children
	for n := crashedIn; isBelow(n, h.name); n = Name(path.Dir(string(n))) {
		below = slices.Insert(below, 0, n)
	}
	export, _ := h.Export(reqctx.WithPartialManifest(ctx), 0) // the stop matters more than its detail
	manifest, _ := export.Manifest.Prepared()
	below = append(below, subSupervisors(h.name, &manifest)...)
	failed := []Name{h.name}
	for _, name := range below[:min(len(below), maxSearched)] {
		parent, _ := name.Parent()
		if !slices.Contains(failed, parent.Supervisor) || slices.Contains(failed, name) {
			continue
		}
		info, err := h.at.Supervisor(ctx, name)
		if err == nil && (info.Reason == ReasonMaxRestartsExceeded || info.AutoShutdown != NeverShutdown) {
			failed = append(failed, name)
		}
	}
	return failed
}

// subSupervisors returns the names of the supervisors that s declares at any depth.
func subSupervisors(name Name, s *Spec) (names []Name) {
	for _, c := range s.Children {
		if c.Supervisor != nil {
			names = append(names, name.Sub(c.ID))
			names = append(names, subSupervisors(name.Sub(c.ID), c.Supervisor)...)
		}
	}
	return names
}
