package supervisor

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"

	"github.com/supnode/supnode/internal/api/notice"
	"github.com/supnode/supnode/internal/api/reqctx"
)

const (
	// compareTimeout bounds the delay that the warning about ignored options adds to Ensure.
	compareTimeout = 2 * time.Second
	// maxNamedRemovals bounds the children that the warning names.
	maxNamedRemovals = 20
)

// warnIfIgnored warns once for each supervisor that Ensure has left unchanged although o was edited. The
// options of an earlier revision get no warning, because an old program has them during an update.
//
// An apply records its revision only at its end, so the comparison is left to a later call if one is in
// progress. rollout is the supervisor's latest, or nil.
func (h *Handle) warnIfIgnored(ctx context.Context, o Options, rollout *RolloutInfo) {
	if rollout != nil && rollout.Kind == RolloutApply && rollout.Status == RolloutRunning {
		return
	}
	sink := notice.Of(h.at)
	encoded, err := json.Marshal(o)
	if sink == nil || err != nil || !sink.First(sha256.Sum256(encoded)) { // a program may call Ensure for every request
		return
	}
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	export, err := h.Export(reqctx.WithPartialManifest(ctx), 0)
	if err != nil {
		return // a client may lack the role
	}
	current, _ := export.Manifest.Prepared()
	wanted, invalid := o.Prepared()
	args := []any{"supervisor", h.name}
	switch {
	case len(invalid) > 0:
		args = append(args, "error", InvalidSpec(invalid))
	case current.Matches(wanted) || !h.isNewManifest(ctx, o):
		return
	}
	if info, _ := h.Stats(ctx); info.Rollout != nil && (rollout == nil || rollout.ID != info.Rollout.ID) {
		sink.Forget(sha256.Sum256(encoded)) // a rollout began during the comparison
		return
	}
	removed := removedChildren(h.name, &current, &wanted)
	if more := len(removed) - maxNamedRemovals; more > 0 {
		removed = append(removed[:maxNamedRemovals], fmt.Sprintf("and %d more", more))
	}
	if len(removed) > 0 && len(invalid) == 0 {
		args = append(args, "apply_would_remove", removed)
	}
	if sink.First(h.name) {
		sink.Warn("Ensure ignored changed options because the supervisor is running; call Handle.Apply to update it", args...)
	}
}

// removedChildren returns the paths of the children, at any depth, that current has and next lacks.
func removedChildren(name Name, current, next *Spec) (paths []string) {
	kept := make(map[ChildID]*ChildSpec, len(next.Children))
	for i := range next.Children {
		kept[next.Children[i].ID] = &next.Children[i]
	}
	for _, c := range current.Children {
		switch successor := kept[c.ID]; {
		case successor == nil:
			paths = append(paths, string(name.Sub(c.ID)))
		case c.Supervisor != nil && successor.Supervisor != nil:
			paths = append(paths, removedChildren(name.Sub(c.ID), c.Supervisor, successor.Supervisor)...)
		}
	}
	return paths
}
