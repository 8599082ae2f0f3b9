package admin

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

type rollingRestart struct {
	param.Writing
	Supervisor sup.Name `path:"sup"`
	Body       *sup.RestartOptions
}

type cancelRollout struct {
	param.Writing
	Supervisor sup.Name `path:"sup"`
	Request    string   `query:"request" maxLength:"255" doc:"Cancel only the running or queued restart that was sent with this Idempotency-Key."`
	Rollout    uint64   `query:"rollout" minimum:"1" doc:"Cancel only the rollout with this ID, and fail with conflict if a later one is in progress."`
	StopJobs   bool     `query:"stop_jobs" doc:"Also stop and revert the jobs that the rollout has started."`
}

type scaleSet struct {
	param.Writing
	IfMatch    string      `header:"If-Match" maxLength:"64" pattern:"^\"?[0-9]+\\.[0-9]+\"?$" patternDescription:"one etag, such as \"1.42\"" doc:"Fail with etag_mismatch if the app's specs or the set's replicas have changed since a dry run of a scale returned this etag."`
	DryRun     bool        `query:"dry_run" doc:"Return the changes without applying them."`
	Supervisor sup.Name    `path:"sup"`
	Set        sup.ChildID `path:"set" doc:"ID of the child with a count in the manifest."`
	Force      bool        `query:"force" doc:"Stop a replica even if no other replica of its set serves."`
	Body       scaleTarget
}

type scaleTarget struct {
	Count int `json:"count" minimum:"0" maximum:"10000" doc:"New number of replicas."`
}

func (a *api) rolloutRoutes() {
	const path = "/v1/supervisors/{sup}"
	tags := []string{"supervisors"}
	missing := []sup.Code{sup.CodeSupervisorNotFound, sup.CodeOlderNodes}
	rolling := []sup.Code{sup.CodeChildNotFound, sup.CodeStopPending, sup.CodeRolloutCancelled}
	register(a, huma.Operation{
		Method: http.MethodPost, Path: path + "/restart", OperationID: "restart-supervisor", Tags: tags,
		Summary: "Restart children a few at a time",
		Description: "Responds when all restarted children are available, or at the first failure. The restart " +
			"continues if the client disconnects. Stopped, exited and unplaceable children are skipped.",
		Responses: refuses(changing, missing, rolling, stopped, placing, sup.CodeConflict),
	}, a.rollingRestart)
	register(a, huma.Operation{
		Method: http.MethodPost, Path: path + "/cancel", OperationID: "cancel-rollout", Tags: tags,
		Summary:     "Cancel the running rollout",
		Description: "Completed replacements stay. Unfinished ones are reverted in the background, and jobs may finish.",
		Responses:   refuses(changing, missing, sup.CodeConflict), DefaultStatus: http.StatusNoContent,
	}, a.cancelRollout)
	register(a, huma.Operation{
		Method: http.MethodPost, Path: path + "/sets/{set}/scale", OperationID: "scale-set", Tags: tags,
		Summary:     "Change the count of a replica set",
		Description: "Applies the current manifest with the new count. Records no revision. Fails with conflict during a rollout, or if no remaining replica would serve.",
		Responses:   refuses(changing, missing, rolling, stopped, placing, sup.CodeConflict, sup.CodeETagMismatch),
	}, a.scaleSet)
}

func (a *api) rollingRestart(ctx context.Context, in *rollingRestart) (*struct{ Body sup.RolloutInfo }, error) {
	restart := &fsm.RollingRestart{Supervisor: in.Supervisor}
	if in.Body != nil {
		restart.Set, restart.Secret, restart.Healthy = in.Body.Set, in.Body.Secret, in.Body.MinHealthyTime
		restart.Force = in.Body.Force
	}
	done, err := a.node.Do(ctx, fsm.Command{RollingRestart: restart}, in.IdempotencyKey)
	if err != nil {
		return nil, err
	}
	return &struct{ Body sup.RolloutInfo }{done.Rollout.Info()}, nil
}

func (a *api) cancelRollout(ctx context.Context, in *cancelRollout) (*struct{}, error) {
	cancel := &fsm.CancelRollout{Supervisor: in.Supervisor, Request: in.Request, StopJobs: in.StopJobs, Rollout: in.Rollout}
	_, err := a.node.Do(ctx, fsm.Command{CancelRollout: cancel}, in.IdempotencyKey)
	return nil, err
}

func (a *api) scaleSet(ctx context.Context, in *scaleSet) (*struct{ Body changeList }, error) {
	scale := fsm.Scale{Set: sup.Key{Supervisor: in.Supervisor, Child: in.Set}, Count: in.Body.Count, Force: in.Force}
	etag := param.Conditional{IfMatch: in.IfMatch}.ETag()
	if in.DryRun {
		return a.dryRun(ctx, in.Supervisor, backend.Query{Scale: &scale}, etag, nil)
	}
	done, err := a.node.Do(ctx, backend.ScaleIfMatch(scale, etag), in.IdempotencyKey)
	return newChangeList(done.Changes, retainedKeys(done)), err
}
