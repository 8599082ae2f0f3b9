package supervisor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/internal/poll"
)

// Ensure returns a handle to the supervisor o.Name once it is running, starting it if necessary.
// Any number of programs may call it concurrently. A running supervisor is left unchanged even if
// o differs; use [Handle.Apply] to update it. If o matches none of its revisions, Ensure warns once, to the
// logger of the node or else to slog.Default. It does not warn during an apply, which may be that of o.
//
// Ensure never deletes data. A stopped supervisor starts from o, even if an operator stopped it, and
// keeps its checkpoints and its keys, also those of sub-supervisors. Its other dynamic children return
// too, except finished ones and workers from [Handle.StartChildArgs] that have no state. Ensure does not
// wait for returning children. To start empty, call [Handle.Purge] first.
//
// A supervisor that had exceeded its restart intensity gets all of its workers back. If o matches one of
// its revisions, it resumes with the manifest that it had, so that an old program does not undo an
// update. If the cluster's version is below 6, a supervisor with data always resumes.
func Ensure(ctx context.Context, at Cluster, o Options) (*Handle, error) {
	if o.Name == "" {
		return nil, InvalidSpec([]FieldError{{Location: "name", Message: "Ensure requires a supervisor name"}})
	}
	ctx = reqctx.WithIdempotencyKey(ctx, "") // it makes several requests, and is idempotent itself
	h := newHandle(at, o.Name)
	err := poll.Until(ctx, func() (bool, error) {
		info, err := h.Stats(reqctx.WithBriefInfo(ctx))
		switch {
		case errors.As(err, new(*SupervisorNotFoundError)):
			_, err = at.StartSupervisor(ctx, o)
		case err == nil && info.Status == StatusRunning:
			h.warnIfIgnored(ctx, o, info.Rollout)
			return true, nil
		case err != nil || info.Status != StatusStopped:
			return false, err
		default:
			err = h.startAgain(ctx, at, o, info)
		}
		if errors.As(err, new(*DuplicateSupervisorError)) { // another caller was first
			return false, nil
		}
		return true, err
	})
	if err != nil {
		return nil, err
	}
	h.warnOfUnrunnableSchedules(ctx, o)
	return h, nil
}

// startAgain starts a stopped supervisor without deleting its data.
func (h *Handle) startAgain(ctx context.Context, at Cluster, o Options, stopped Info) error {
	exceeded := stopped.Reason == ReasonMaxRestartsExceeded || stopped.Reason == ReasonStepLimitExceeded
	if exceeded && !h.isNewManifest(ctx, o) && h.Resume(ctx) == nil {
		return nil
	}
	if _, err := at.StartSupervisor(reqctx.WithKeepData(ctx), o); !needsUpgrade(err) {
		return err
	}
	_, resumable := h.at.(historyCluster)
	if exceeded || *cmp.Or(stopped.HasData, &resumable) { // older leaders do not set HasData
		switch err := h.Resume(ctx); {
		case errors.As(err, new(*ConflictError)):
			return &DuplicateSupervisorError{}
		case !errors.As(err, new(*NotRetainedError)) && !needsUpgrade(err):
			return err
		}
	}
	_, err := at.StartSupervisor(ctx, o)
	return err
}

// isNewManifest reports whether o is known to be valid and to differ from all recorded revisions.
func (h *Handle) isNewManifest(ctx context.Context, o Options) bool {
	withDefaultNetworks := func(s Spec) Spec { // as the cluster fills them in
		return s.Unescaped().WithNetworks(func(_ Key, c *ChildSpec) Network {
			if c.LacksNetwork() {
				return NetworkPrivate
			}
			return NetworkHost
		})
	}
	// Before format 13, a sub-supervisor without a restart intensity gave up.
	stopping := o.withNestedIntensity(&DefaultIntensity)
	earliest := withEarlierDefaults(stopping)
	earlier, _ := withDefaultNetworks(stopping).Prepared()
	o, invalid := withDefaultNetworks(o).Prepared()
	revisions, err := h.History(ctx)
	if err != nil || len(invalid) > 0 {
		return false
	}
	for _, r := range slices.Backward(revisions) {
		export, err := h.Export(reqctx.WithPartialManifest(ctx), r.Revision)
		if err != nil {
			return false
		}
		recorded, _ := withDefaultNetworks(export.Manifest).Prepared()
		if slices.ContainsFunc([]Spec{o, earlier, earliest}, recorded.Matches) {
			return false
		}
	}
	return true
}

// withEarlierDefaults prepares o as releases before format 12 did. The revisions that they recorded keep those defaults.
// A revision does not name its release, so one that wrote all of them out matches too.
func withEarlierDefaults(o Options) Spec {
	o = o.Unescaped().WithNetworks(func(Key, *ChildSpec) Network { return NetworkHost })
	o.Intensity = cmp.Or(o.Intensity, new(DefaultIntensity))
	o, _ = o.Prepared() // the caller checks it
	for _, c := range o.Workers(o.Name, DeclaredWorkers) {
		c.Implied = nil
	}
	return o
}

// needsUpgrade reports whether a request was refused because the cluster or the node is too old for it.
// The fallbacks of Ensure and Handle.Stop let the data of an earlier cluster version run at that version.
func needsUpgrade(err error) bool {
	if invalid, ok := errors.AsType[*InvalidSpecError](err); ok {
		return slices.ContainsFunc(invalid.Errors, func(e FieldError) bool { return e.Location == "query.keep_data" })
	}
	return errors.As(err, new(*OlderNodesError))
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
// Concurrent calls on any nodes create one child. If it exists, args are ignored, except that an actor which
// has none of its own, such as one created by Ref.OrStart, restarts with them and its state. A passive child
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
