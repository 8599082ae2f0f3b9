package supervisor

import (
	"context"
	"fmt"
	"reflect"
)

// historyCluster is a Cluster that retains stopped supervisors and manifest history. *node.Node
// implements it. See the corresponding methods of Handle.
type historyCluster interface {
	ResumeSupervisor(ctx context.Context, n Name) error
	PurgeSupervisor(ctx context.Context, n Name) error
	History(ctx context.Context, n Name) ([]Revision, error)
	Export(ctx context.Context, n Name, revision uint64) (Export, error)
	Rollback(ctx context.Context, n Name, revision uint64) ([]Change, error)
	ApplyIfMatch(ctx context.Context, s Spec, etag string) ([]Change, error)
}

// extension returns the handle's cluster as the optional interface T.
func extension[T any](h *Handle) (T, error) {
	at, ok := h.at.(T)
	if !ok {
		message := "this Cluster does not implement " + reflect.TypeFor[T]().Name() + "; a wrapper needs the method Unwrap() Cluster"
		return at, InvalidSpec([]FieldError{{Location: "cluster", Message: message}})
	}
	return at, nil
}

// Resume starts a stopped top-level supervisor with the children and checkpoints that it had,
// including dynamic children but not temporary ones. If it fails, the data remains retained.
// Outside group strategies, a dynamic child that cannot start is retried and does not make it fail.
func (h *Handle) Resume(ctx context.Context) error {
	at, err := extension[historyCluster](h)
	if err != nil {
		return err
	}
	return at.ResumeSupervisor(ctx, h.name)
}

// Purge deletes a stopped top-level supervisor with its checkpoints and manifest history. The durable
// messages that it has sent are still delivered, unless their recipient is gone and cannot be created.
func (h *Handle) Purge(ctx context.Context) error {
	at, err := extension[historyCluster](h)
	if err != nil {
		return err
	}
	return at.PurgeSupervisor(ctx, h.name)
}

// History lists the last ten manifests that were applied successfully, oldest first.
func (h *Handle) History(ctx context.Context) ([]Revision, error) {
	at, err := extension[historyCluster](h)
	if err != nil {
		return nil, err
	}
	return at.History(ctx, h.name)
}

// Export returns a revision of the manifest. Revision 0 selects the current specs, including direct
// children that were added with StartChild.
func (h *Handle) Export(ctx context.Context, revision uint64) (Export, error) {
	at, err := extension[historyCluster](h)
	if err != nil {
		return Export{}, err
	}
	return at.Export(ctx, h.name, revision)
}

// Rollback applies an earlier revision. If it is no longer retained, the error is a
// *NotRetainedError.
func (h *Handle) Rollback(ctx context.Context, revision uint64) ([]Change, error) {
	at, err := extension[historyCluster](h)
	if err != nil {
		return nil, err
	}
	return at.Rollback(ctx, h.name, revision)
}

// ApplyIfMatch is like Apply, but fails with an *ETagMismatchError if the supervisor has been edited
// since Export returned etag.
func (h *Handle) ApplyIfMatch(ctx context.Context, o Options, etag string) ([]Change, error) {
	if etag == "" { // the cluster would apply unconditionally
		return nil, InvalidSpec([]FieldError{{Location: "etag", Message: "is empty; Export returns an etag from cluster version 3 on"}})
	}
	at, err := extension[historyCluster](h)
	if err == nil {
		err = h.setName(&o)
	}
	if err != nil {
		return nil, err
	}
	return at.ApplyIfMatch(ctx, o, etag)
}

// setName gives an unnamed manifest the handle's name and rejects any other.
func (h *Handle) setName(o *Options) error {
	if o.Name != "" && o.Name != h.name {
		message := fmt.Sprintf("the handle refers to supervisor %q, not %q", h.name, o.Name)
		return InvalidSpec([]FieldError{{Location: "name", Message: message}})
	}
	o.Name = h.name
	return nil
}
