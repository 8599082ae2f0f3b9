package supervisor

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/supnode/supnode/internal/actors/ref"
	"github.com/supnode/supnode/internal/api/reqctx"
)

// Ref addresses a child on any node. It is the same type as actor.Ref.
type Ref = ref.Ref

// Options is the manifest passed to Ensure or Start. Name is optional for Start, and zero values select the defaults.
type Options = Spec

// Cluster is the backend of a Handle; *node.Node implements it. Methods return a *Problem or the
// context's error.
type Cluster interface {
	// StartSupervisor returns when all initial children run (S12); a Spec without a name gets one.
	StartSupervisor(ctx context.Context, s Spec) (Name, error)
	// ApplyManifest returns when the supervisor matches the Spec.
	ApplyManifest(ctx context.Context, s Spec) ([]Change, error)
	// StopSupervisor returns when it has stopped.
	StopSupervisor(ctx context.Context, n Name, reason string) error
	// StartChild and StartChildArgs return when the child has started.
	StartChild(ctx context.Context, n Name, c ChildSpec) (ChildID, error)
	StartChildArgs(ctx context.Context, n Name, args []json.RawMessage) (ChildID, error)
	// TerminateChild returns when the child is gone, RestartChild when it runs again.
	TerminateChild(ctx context.Context, k Key) error
	RestartChild(ctx context.Context, k Key) error

	// The following reads reflect all changes committed before the call.
	Supervisor(ctx context.Context, n Name) (Info, error)
	Children(ctx context.Context, n Name) ([]ChildInfo, error)
	Child(ctx context.Context, k Key) (ChildInfo, error)
	CountChildren(ctx context.Context, n Name) (Counts, error)

	// Ref returns a reference that sends messages through this node.
	Ref(n Name, id ChildID) Ref
}

// Handle refers to a supervisor by name. The supervisor belongs to the cluster and outlives the
// program that started it; use Find to get a handle on any node. If the name is reused after a
// stop, the handle refers to the new supervisor. Handles may be copied and are safe for concurrent
// use.
//
// Methods may block until the cluster has a leader. They return a *Problem, which errors.As
// converts to a typed error such as *ChildNotFoundError, or the context's error, in which case the
// outcome is unknown.
type Handle struct {
	at   Cluster
	name Name
}

// Child is a child's status and its Ref. Commands and sub-supervisors cannot receive messages.
type Child struct {
	ChildInfo
	Ref Ref
}

// Start starts a supervisor and returns when all its children are running. If a child fails to
// start, the others are stopped, the supervisor is removed, and that child's error is returned
// (S12). The node logs o.Warnings.
//
// Start asks for a new supervisor. If that would delete the saved state of a stopped one with the same name,
// the error is a *ConflictError. [Ensure] keeps the state, and [Handle.Purge] deletes it.
func Start(ctx context.Context, at Cluster, o Options) (*Handle, error) {
	name, err := at.StartSupervisor(ctx, o)
	if err != nil {
		return nil, err
	}
	h := newHandle(at, name)
	h.warnOfUnrunnableSchedules(ctx, o)
	return h, nil
}

// Find returns a handle to an existing supervisor, including a stopped one whose record is retained
// (S37). A sub-supervisor is named by its path, such as "pool/db". If there is no such supervisor,
// the error is a *SupervisorNotFoundError.
func Find(ctx context.Context, at Cluster, name Name) (*Handle, error) {
	if _, err := at.Supervisor(reqctx.WithBriefInfo(ctx), name); err != nil {
		return nil, err
	}
	return newHandle(at, name), nil
}

// Apply updates the supervisor to match o and returns the changes. It starts new children, stops
// removed ones and restarts changed ones. o.Name may be empty. The state of removed children is
// retained; see [RetainedKeys] and [RetainedCheckpoints].
//
// A stopped supervisor is started, with its saved state and with its keys that have any.
func (h *Handle) Apply(ctx context.Context, o Options) ([]Change, error) {
	if err := h.setName(&o); err != nil {
		return nil, err
	}
	changes, err := h.at.ApplyManifest(ctx, o)
	if err == nil {
		h.warnOfUnrunnableSchedules(ctx, o)
	}
	return changes, err
}

// Name returns the supervisor's name.
func (h *Handle) Name() Name { return h.name }

// StartChild appends a child to the start order and returns when it has started (S31). A child that
// fails to start is removed. For simple_one_for_one, use StartChildArgs.
//
// If the child has returned with its supervisor, the first call with the same spec succeeds.
func (h *Handle) StartChild(ctx context.Context, c ChildSpec) (Ref, error) {
	id, err := h.at.StartChild(ctx, h.name, c)
	if err != nil {
		return Ref{}, err
	}
	return h.at.Ref(h.name, id), nil
}

// StartChildArgs adds a child to a simple_one_for_one supervisor, appending args to the template's
// (S34).
func (h *Handle) StartChildArgs(ctx context.Context, args ...any) (Ref, error) {
	id, err := h.at.StartChildArgs(ctx, h.name, Args(args...))
	if err != nil {
		return Ref{}, err
	}
	return h.at.Ref(h.name, id), nil
}

// TerminateChild stops a child and removes it, whatever state it is in; it returns once the child is gone (S32).
// It deletes all saved state at the child's path, including what is retained of children that were removed.
func (h *Handle) TerminateChild(ctx context.Context, id ChildID) error {
	return h.at.TerminateChild(ctx, Key{Supervisor: h.name, Child: id})
}

// RestartChild stops a child and starts it on a newly selected node. It returns when the child is
// running, or with init_failed if the first attempt fails (S33). Manual restarts do not count
// towards the restart intensity. The child's Ref does not change.
func (h *Handle) RestartChild(ctx context.Context, id ChildID) (Ref, error) {
	if err := h.at.RestartChild(ctx, Key{Supervisor: h.name, Child: id}); err != nil {
		return Ref{}, err
	}
	return h.at.Ref(h.name, id), nil
}

// Children returns all children in start order. More than 1,000 children are read in pages, which
// do not form a consistent snapshot.
func (h *Handle) Children(ctx context.Context) ([]Child, error) {
	infos, err := h.at.Children(ctx, h.name)
	if err != nil {
		return nil, err
	}
	children := make([]Child, len(infos))
	for i, c := range infos {
		children[i] = Child{c, h.at.Ref(h.name, c.ID)}
	}
	return children, nil
}

// Child returns one child, or a *ChildNotFoundError.
func (h *Handle) Child(ctx context.Context, id ChildID) (Child, error) {
	c, err := h.at.Child(ctx, Key{Supervisor: h.name, Child: id})
	if err != nil {
		return Child{}, err
	}
	return Child{c, h.at.Ref(h.name, c.ID)}, nil
}

// CountChildren counts the children (S35).
func (h *Handle) CountChildren(ctx context.Context) (Counts, error) {
	return h.at.CountChildren(ctx, h.name)
}

// Stats returns the supervisor's statistics, which remain available after it stops (S37).
func (h *Handle) Stats(ctx context.Context) (Info, error) { return h.at.Supervisor(ctx, h.name) }

// IsRunning reports whether the supervisor exists and is starting or running.
func (h *Handle) IsRunning(ctx context.Context) (bool, error) {
	i, err := h.at.Supervisor(reqctx.WithBriefInfo(ctx), h.name)
	if none := (*SupervisorNotFoundError)(nil); errors.As(err, &none) {
		return false, nil
	}
	return err == nil && (i.Status == StatusStarting || i.Status == StatusRunning), err
}

// Stop stops the children in reverse start order and waits until the supervisor has stopped (S13).
// reason is recorded, truncated to 1024 bytes, and defaults to ReasonShutdown. If the supervisor
// has already stopped, the error is a *SupervisorStoppedError or *MaxRestartsExceededError.
//
// A stop deletes no saved state. A sub-supervisor is removed from its parent, and its state is retained until it is
// applied or added again. [Handle.StopChild] of the parent stops it without removing it. Before cluster
// version 12, Stop deletes the state of a sub-supervisor that was added with [Handle.StartChild].
func (h *Handle) Stop(ctx context.Context, reason string) error {
	if _, nested := h.name.Parent(); nested {
		if err := h.at.StopSupervisor(reqctx.WithKeepData(ctx), h.name, reason); !needsUpgrade(err) {
			return err
		}
	}
	return h.at.StopSupervisor(ctx, h.name, reason)
}
