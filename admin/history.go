package admin

import (
	"context"
	"errors"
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

type writeSupervisor struct {
	param.Writing
	Supervisor sup.Name `path:"sup"`
}

type revisionList struct {
	Revisions []sup.Revision `json:"revisions" doc:"Oldest first. The last one is the current revision."`
	Attempts  []sup.Attempt  `json:"attempts,omitempty" doc:"The last ten applies that failed, and those that then restored the last revision. Oldest first."`
}

type exportManifest struct {
	param.Reading
	Supervisor sup.Name `path:"sup"`
	Revision   uint64   `query:"revision" minimum:"1" doc:"The revision to return. Default: the current specs."`
	Compact    bool     `query:"compact" doc:"Write commands in the flat form and omit defaults."`
}

type exported struct {
	ETag string `header:"ETag" doc:"Identifies the supervisor's last edit; pass it to an apply as If-Match."`
	Body exportedManifest
}

type rollback struct {
	param.Writing
	param.Conditional
	Supervisor    sup.Name `path:"sup"`
	DryRun        bool     `query:"dry_run" doc:"Return the changes without applying them."`
	Force         bool     `query:"force" doc:"Stop a replica even if no other replica of its set serves."`
	AllowDataLoss bool     `query:"allow_data_loss" doc:"Proceed even if a child would lose sight of its data, or share it with a second copy of its program."`
	Body          rollbackTarget
}

type rollbackTarget struct {
	Revision uint64 `json:"revision" minimum:"1" doc:"The revision to apply."`
}

type purged struct {
	Deleted int `header:"Supnode-Messages-Deleted" doc:"Durable messages that the purge deleted."`
	Waiting int `header:"Supnode-Messages-Waiting" doc:"Durable messages from other supervisors that still wait for this name."`
}

func (a *api) historyRoutes() {
	const path = "/v1/supervisors/{sup}"
	tags := []string{"supervisors"}
	missing := []sup.Code{sup.CodeSupervisorNotFound, sup.CodeOlderNodes}
	starting := []sup.Code{sup.CodeNotRetained, sup.CodeNameTaken, sup.CodeStopPending}
	register(a, huma.Operation{
		Method: http.MethodPost, Path: path + "/resume", OperationID: "resume-supervisor", Tags: tags,
		Summary: "Resume a stopped supervisor",
		Description: "Starts the children that the supervisor had when it stopped, except temporary ones, with their " +
			"checkpoints. If a declared child fails to start, the supervisor stays stopped and its data remains retained.",
		Responses: refuses(changing, missing, starting, stopped, placing, sup.CodeConflict),
	}, a.resumeSupervisor)
	register(a, huma.Operation{
		Method: http.MethodPost, Path: path + "/purge", OperationID: "purge-supervisor", Tags: tags,
		Summary: "Delete a stopped supervisor",
		Description: "Permanently deletes its record, checkpoints and manifest history, and the durable messages that it sent " +
			"and that are undeliverable.",
		Responses: refuses(changing, missing, sup.CodeConflict), DefaultStatus: http.StatusNoContent,
	}, func(ctx context.Context, in *writeSupervisor) (*purged, error) {
		o, err := a.node.Do(ctx, fsm.Command{PurgeSupervisor: &fsm.PurgeSupervisor{Name: in.Supervisor}}, in.IdempotencyKey)
		if err != nil {
			return nil, err
		}
		return &purged{Deleted: o.DeletedMessages, Waiting: o.WaitingMessages}, nil
	})
	register(a, huma.Operation{
		Method: http.MethodGet, Path: path + "/history", OperationID: "list-revisions", Tags: tags,
		Summary:   "List the last ten successful manifests and failed applies",
		Responses: refuses(asking, missing), Metadata: map[string]any{needs: Operator},
	}, func(ctx context.Context, in *getSupervisor) (*read[revisionList], error) {
		ans, err := a.read(ctx, in.Reading, backend.Query{Kind: backend.QueryHistory, Supervisor: in.Supervisor, Revision: new(uint64)})
		return answered(ans, revisionList{append([]sup.Revision{}, ans.Revisions...), ans.Attempts}), err
	})
	register(a, huma.Operation{
		Method: http.MethodGet, Path: path + "/manifest", OperationID: "export-manifest", Tags: tags,
		Summary: "Export a manifest",
		Description: "The current specs include direct children that were added individually. If the replicas of " +
			"a set differ, the set has the spec of one that matches the last revision.",
		Responses: refuses(asking, missing, stopped, sup.CodeNotRetained, sup.CodeConflict),
		Metadata:  map[string]any{needs: Operator, audited: auditAlways},
	}, a.exportManifest)
	register(a, huma.Operation{
		Method: http.MethodPost, Path: path + "/rollback", OperationID: "rollback-supervisor", Tags: tags,
		Summary:     "Apply an earlier revision",
		Description: "Behaves like an apply of that revision's manifest, and records a new revision. Warns of each count that it changes.",
		Responses: refuses(changing, missing, starting, stopped, placing, sup.CodeWrongStrategy,
			sup.CodeRolloutCancelled, sup.CodeETagMismatch, sup.CodeConflict),
	}, a.rollback)
}

func (a *api) resumeSupervisor(ctx context.Context, in *writeSupervisor) (*struct{ Body sup.Info }, error) {
	done, err := a.node.Do(ctx, fsm.Command{ResumeSupervisor: &fsm.ResumeSupervisor{Name: in.Supervisor}}, in.IdempotencyKey)
	if err != nil {
		return nil, err
	}
	info := sup.Info{Name: in.Supervisor, Status: sup.StatusRunning}
	if now, ok := a.after(ctx, done, backend.Query{Kind: backend.QuerySupervisor, Supervisor: in.Supervisor}); ok {
		info = *now.Supervisor
	}
	return &struct{ Body sup.Info }{supervisorView(info)}, nil
}

func (a *api) exportManifest(ctx context.Context, in *exportManifest) (*exported, error) {
	ans, err := a.read(ctx, in.Reading, backend.Query{Kind: backend.QueryManifest, Supervisor: in.Supervisor, Revision: &in.Revision})
	if err != nil {
		return nil, err
	}
	export, err := ans.Export()
	return &exported{ETag: `"` + export.ETag + `"`, Body: exportedManifest{export.Manifest, in.Compact}}, err
}

func (a *api) rollback(ctx context.Context, in *rollback) (*struct{ Body changeList }, error) {
	target, warnings, err := a.rollbackTarget(ctx, in.Supervisor, in.Body.Revision)
	if in.DryRun {
		if err != nil {
			return nil, err
		}
		q := backend.Query{Manifest: target, Stored: true, AllowDataLoss: in.AllowDataLoss}
		list, err := a.dryRun(ctx, in.Supervisor, q, in.ETag(),
			append(warnings, warning.List(warning.Setting, target.WarningsAt(time.Now())...)...))
		if err == nil {
			list.Body.refuseMissingBundle()
		}
		return list, err
	}
	if p, ok := errors.AsType[*sup.Problem](err); ok && p.Code == sup.CodeNoLeader { // do not wait for one twice
		return nil, err
	}
	if target != nil {
		target = new(new(backend.Answer).AsRequest(*target)) // an earlier leader refuses it, and so gives no warnings
		warnings = append(warnings, a.volumeWarnings(ctx, target)...)
	}
	// Apply decides even if the revision could not be read, because a retry must get its recorded outcome.
	cmd := &fsm.Rollback{
		Name: in.Supervisor, Revision: in.Body.Revision, IfMatch: in.ETag(),
		Force: in.Force, AllowDataLoss: in.AllowDataLoss,
	}
	done, err := a.node.Do(ctx, fsm.Command{Rollback: cmd}, in.IdempotencyKey)
	if err == nil && target != nil {
		warnings = append(warnings, a.drift(ctx, target)...)
	}
	return newChangeList(done.Changes, warnings, retainedKeys(done)), err
}

// refuseMissingBundle turns the warning about a missing bundle into a refusal, because no upload follows
// the dry run of a rollback.
func (l *changeList) refuseMissingBundle() {
	if i := slices.Index(l.WarningKinds, string(warning.MissingBundle)); i >= 0 {
		l.Refused = l.Warnings[i]
		l.Warnings, l.WarningKinds = slices.Delete(l.Warnings, i, i+1), slices.Delete(l.WarningKinds, i, i+1)
	}
}

// rollbackTarget returns the manifest that a rollback applies, and warnings about what is easily overlooked: counts,
// because scaling records no revision, the protection that routes keep, and the values of generated secrets.
func (a *api) rollbackTarget(ctx context.Context, n sup.Name, revision uint64) (*sup.Spec, []warning.Warning, error) {
	target, err := a.node.Read(ctx, backend.Query{Kind: backend.QueryManifest, Supervisor: n, Revision: &revision})
	if err != nil {
		return nil, nil, err
	}
	current, err := a.node.Read(ctx, backend.Query{Kind: backend.QueryManifest, Supervisor: n, Revision: new(uint64)})
	if err != nil { // it is stopping, or its children were not retained
		return target.Manifest, nil, nil
	}
	manifest, protected, p := fsm.KeepProtection(target.Manifest, current.Manifest)
	if p != nil {
		return nil, nil, p
	}
	warnings := warning.List(warning.Count, countChanges(n, current.Manifest, &manifest)...)
	for _, child := range protected {
		warnings = append(warnings, warning.List(warning.Setting, fmt.Sprintf(
			"the route of %s keeps its password or allow, which the revision lacks; only an apply removes them", child))...)
	}
	named := current.Manifest.SecretNames()
	if slices.ContainsFunc(target.Manifest.SecretNames(), func(name string) bool {
		return fsm.LooksGenerated(n, name) && !slices.Contains(named, name)
	}) {
		warnings = append(warnings,
			warning.List(warning.Setting,
				"the revision restores the earlier values of variables and secrets, including passwords")...)
	}
	return &manifest, warnings, nil
}
