package node

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/auth"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/node/internal/service"
	sup "github.com/supnode/supnode/supervisor"
)

// scaleBase is the state of an app that a scale modifies.
type scaleBase struct {
	apply    *fsm.ApplyManifest // of the current specs
	last     *sup.Spec          // the last revision, if any
	replicas []sup.ChildID
}

func readScaleBase(view func(func(*fsm.State)), scale *fsm.Scale) (b scaleBase, p *sup.Problem) {
	view(func(state *fsm.State) {
		b.apply, p = state.ScaleBase(scale)
		if p != nil {
			return
		}
		b.last = state.LastRevision(b.apply.Spec.Name)
		for _, c := range state.Replicas(scale.Set) {
			b.replicas = append(b.replicas, c.Key.Child)
		}
	})
	return b, p
}

// etag identifies the specs and the replicas. The supervisor's own etag also changes with every key that a template
// starts, so a busy app could never be scaled on that condition.
func (b scaleBase) etag() string {
	hash := fnv.New64a()
	_ = json.NewEncoder(hash).Encode([]any{b.apply.Spec, b.replicas}) // stored specs can be encoded
	return fmt.Sprintf("%d.%d", len(b.replicas), hash.Sum64())
}

// resized returns the apply that performs a scale.
func (b scaleBase) resized(scale *fsm.Scale) (*fsm.ApplyManifest, *sup.Problem) {
	spec, p := scale.Resize(b.apply.Spec, b.last)
	apply := *b.apply
	apply.Spec = spec.Escaped() // admission takes it for a user's
	return &apply, p
}

// resolveScale replaces a scale request by the apply that performs it. A retry is left alone,
// because its key already has an outcome.
func resolveScale(_ context.Context, s service.Server, r *service.Request) *sup.Problem {
	placeholder := r.Command.ApplyManifest
	if r.Retry || placeholder == nil || placeholder.Scale == nil {
		return nil
	}
	base, p := readScaleBase(s.View, placeholder.Scale)
	if etag := backend.ScaleETag(placeholder); p == nil && etag != "" {
		p = sup.CheckETag(placeholder.Spec.Name, etag, base.etag())
	}
	if p == nil {
		r.Command.ApplyManifest, p = base.resized(placeholder.Scale)
	}
	return p
}

// previewScale answers a QueryChanges about a scale.
func (s *server) previewScale(ctx context.Context, scale *fsm.Scale, grant *auth.Grant) (backend.Answer, error) {
	base, p := readScaleBase(s.replica.FSM.View, scale)
	if p != nil {
		return backend.Answer{}, p
	}
	apply, p := base.resized(scale)
	if p != nil {
		return backend.Answer{}, p
	}
	a, err := s.preview(ctx, backend.Query{Kind: backend.QueryChanges, PullImages: true, Grant: grant}, apply)
	// An apply would also retry and correct other children, which a scale leaves alone.
	a.Changes = slices.DeleteFunc(a.Changes, func(ch sup.Change) bool {
		holdsSet := strings.HasPrefix(scale.Set.String(), string(apply.Spec.Name.Sub(ch.Child))+"/")
		return ch.Action == sup.ChangeRestart && !holdsSet
	})
	a.ETag = base.etag()
	return a, err
}
