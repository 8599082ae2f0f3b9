package admin

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/manifest/warning"
	sup "github.com/supnode/supnode/supervisor"
)

type applyManifest struct {
	param.Writing
	param.Conditional
	Supervisor    sup.Name `path:"sup"`
	DryRun        bool     `query:"dry_run" doc:"Return the changes without applying them."`
	Force         bool     `query:"force" doc:"Stop a replica even if no other replica of its set serves."`
	KeepImages    bool     `query:"keep_images" doc:"Keep the digest that the supervisor has recorded for a tag, instead of asking the registry."`
	NewVolumes    bool     `query:"new_volumes" doc:"Allow a new, empty volume to replace an existing mount."`
	Pull          bool     `query:"pull" doc:"Ask the registry also for the tags of children with a named volume, which otherwise keep their digests."`
	AllowDataLoss bool     `query:"allow_data_loss" doc:"Proceed even if a child would lose sight of its data, or share it with a second copy of its program."`
	Body          sup.Spec
}

type changeList struct {
	Changes      []sup.Change        `json:"changes"`
	ETag         string              `json:"etag,omitempty" doc:"In a dry run, the value for If-Match that makes the apply fail if the supervisor is edited first."`
	Schedules    []schedulePreview   `json:"schedules,omitempty" doc:"In a dry run, the next times of the first 100 scheduled children."`
	Images       []sup.ResolvedImage `json:"images,omitempty" doc:"In a dry run, the digests of the images and what they declare. An archive is missing until it has been uploaded."`
	Refused      string              `json:"refused,omitempty" doc:"In a dry run, the preflight failure that would reject the change before anything is stopped."`
	Warnings     []string            `json:"warnings,omitempty" doc:"Manifest fields that have no effect, and drift that apply does not correct: children that are not running, and children manually added to or removed from a nested supervisor."`
	WarningKinds []string            `json:"warning_kinds,omitempty" doc:"The kind of each warning: setting, placement, start, port_conflict, missing_bundle, data_loss, new_volume, shared_volume, drift or count. Later releases may add kinds."`
}

func newChangeList(changes []sup.Change, warnings ...[]warning.Warning) *struct{ Body changeList } {
	list := changeList{Changes: append([]sup.Change{}, changes...)}
	list.Warnings, list.WarningKinds = warning.Split(slices.Concat(warnings...))
	return &struct{ Body changeList }{list}
}

func (a *api) applyRoutes() {
	register(a, huma.Operation{
		Method: http.MethodPut, Path: "/v1/supervisors/{sup}", OperationID: "apply-manifest",
		Responses: refuses(changing, stopped, placing, sup.CodeNameTaken, sup.CodeWrongStrategy,
			sup.CodeRolloutCancelled, sup.CodeStopPending, sup.CodeDuplicateSupervisor,
			sup.CodeETagMismatch, sup.CodeConflict),
		Summary: "Apply a manifest", Tags: []string{"supervisors"},
		Description: "Creates the supervisor or updates it to match the manifest: starts new children, restarts " +
			"changed ones and deletes those that the manifest omits. The manifest's order becomes the start " +
			"order. Independent children are replaced a quarter at a time. Returns when the change is " +
			"complete. A change that fails the preflight check is rejected before anything stops. If a child " +
			"fails to start, it reverts to its previous spec and the rollout stops with that child's error.",
	}, a.applyManifest)
}

func (a *api) applyManifest(ctx context.Context, in *applyManifest) (*struct{ Body changeList }, error) {
	if k, sub := in.Supervisor.Parent(); sub {
		return nil, invalid(sup.FieldError{
			Location: "name",
			Message: fmt.Sprintf("%q is child %q of supervisor %q; apply the parent's manifest instead",
				in.Supervisor, k.Child, k.Supervisor),
		})
	}
	spec := in.Body
	var wrong []sup.FieldError
	switch spec.Name {
	case "":
		spec.Name = in.Supervisor
	case in.Supervisor:
	default:
		wrong = append(wrong, sup.FieldError{
			Location: "name", Message: fmt.Sprintf("the path names supervisor %q, but the manifest names %q",
				in.Supervisor, spec.Name),
		})
	}
	spec, err := manifest(ctx, spec, wrong...)
	if err != nil {
		return nil, err
	}
	warnings := append(warning.Of(&in.Body, &spec, time.Now()), a.spreadWarnings(ctx, spec.Name, &in.Body)...)
	if in.DryRun {
		q := backend.Query{
			Manifest: &spec, KeepImages: in.KeepImages, Pull: in.Pull,
			NewVolumes: in.NewVolumes, AllowDataLoss: in.AllowDataLoss,
		}
		return a.dryRun(ctx, spec.Name, q, in.ETag(), warnings)
	}
	apply := &fsm.ApplyManifest{
		Spec: spec, Home: a.node.Name(), IfMatch: in.ETag(), Force: in.Force,
		KeepImages: in.KeepImages, NewVolumes: in.NewVolumes,
	}
	apply.Pull, apply.AllowDataLoss = in.Pull, in.AllowDataLoss
	warnings = append(warnings, a.volumeWarnings(ctx, &spec)...)
	done, err := a.node.Do(ctx, fsm.Command{ApplyManifest: apply}, in.IdempotencyKey)
	if err != nil {
		return nil, err
	}
	return newChangeList(done.Changes, warnings, retainedKeys(done), slices.DeleteFunc(a.drift(ctx, &spec), isAboutVolume)), nil
}

// retainedKeys returns the warnings about the keys whose supervisor a request has removed, and about the nodes that
// retain the previous rules of its routes.
func retainedKeys(done fsm.Outcome) []warning.Warning {
	unconfirmed := warning.List(warning.Drift, warning.Unconfirmed(done.Unconfirmed)...)
	return append(warning.List(warning.DataLoss, done.Warnings...), unconfirmed...)
}

// dryRun previews the scale in q, or the apply of its prepared manifest.
func (a *api) dryRun(
	ctx context.Context, name sup.Name, q backend.Query, etag string, warnings []warning.Warning,
) (*struct{ Body changeList }, error) {
	q.Kind, q.PullImages = backend.QueryChanges, true
	ans, err := a.node.Read(ctx, q)
	if err != nil {
		return nil, err
	}
	if p := sup.CheckETag(name, etag, ans.ETag); etag != "" && ans.ETag != "" && p != nil {
		return nil, p
	}
	list := newChangeList(ans.Changes, warnings, warning.Join(ans.Apart, ans.ApartKinds))
	list.Body.ETag, list.Body.Images = ans.ETag, ans.Images
	if q.Manifest != nil {
		list.Body.Schedules = previewSchedules(q.Manifest, time.Now())
	}
	if ans.Fails != nil {
		list.Body.Refused = ans.Fails.Detail
	}
	return list, nil
}

// driftWithin bounds the drift check that follows a successful apply.
const driftWithin = 2 * time.Second

// drift describes how a supervisor differs from its manifest. It returns nil on any error.
func (a *api) drift(ctx context.Context, spec *sup.Spec) []warning.Warning {
	ctx, cancel := context.WithTimeout(ctx, driftWithin)
	defer cancel()
	ans, err := a.node.Read(ctx, backend.Query{Kind: backend.QueryChanges, Manifest: spec})
	if err != nil {
		return nil
	}
	return warning.Join(ans.Apart, ans.ApartKinds)
}

// volumeWarnings names the volumes that applying a manifest would create, put in place of others, or share with a
// one-off command. That can be known only before the apply.
func (a *api) volumeWarnings(ctx context.Context, spec *sup.Spec) []warning.Warning {
	if len(fsm.VolumeUsersOf(spec)) == 0 {
		return nil
	}
	return slices.DeleteFunc(a.drift(ctx, spec), func(w warning.Warning) bool { return !isAboutVolume(w) })
}

func isAboutVolume(w warning.Warning) bool {
	return w.Kind == warning.NewVolume || w.Kind == warning.SharedVolume
}

func (a *api) spreadWarnings(ctx context.Context, name sup.Name, spec *sup.Spec) []warning.Warning {
	return warning.Spread(name, spec, func() ([]sup.NodeInfo, error) {
		ctx, cancel := context.WithTimeout(ctx, driftWithin)
		defer cancel()
		ans, err := a.node.Read(ctx, backend.Query{Kind: backend.QueryNodes})
		return ans.Nodes, err
	})
}
