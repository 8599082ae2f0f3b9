package admin

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/manifest/warning"
	sup "github.com/supnode/supnode/supervisor"
)

type supervisorList struct {
	Supervisors []sup.Info `json:"supervisors"`
	Next        string     `json:"next,omitempty" output:"none" doc:"Pass as after to get the next page. Omitted on the last page."`
}

type startSupervisor struct {
	param.Writing
	KeepData bool `query:"keep_data" doc:"Keep the checkpoints and dynamic children of a stopped supervisor of this name."`
	Body     sup.Spec
}

type stopSupervisor struct {
	param.Writing
	Supervisor sup.Name `path:"sup"`
	param.Stopping
	Reason   string `query:"reason" default:"shutdown" maxLength:"256" doc:"The reason to record in the event and the supervisor's status."`
	KeepData bool   `query:"keep_data" doc:"Before cluster version 12, retain the checkpoints below a sub-supervisor that a manifest declares. Later versions always retain them."`
}

type getSupervisor struct {
	param.Reading
	Supervisor sup.Name `path:"sup"`
}

type describeSupervisor struct {
	param.Reading
	Supervisor sup.Name `path:"sup"`
	Brief      bool     `query:"brief" doc:"Omit the health, the progress, the retained state and the advice, whose cost grows with the number of children."`
	StateOf    string   `query:"state_of" maxLength:"4096" doc:"A path below the supervisor, such as carts/alice. has_state then describes that path, which need not have a child. The retained state names only that path and its replicas."`
}

type created[T any] struct {
	Location string `header:"Location"`
	Body     T
}

func (a *api) supervisorRoutes() {
	tags := []string{"supervisors"}
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/supervisors", OperationID: "start-supervisor",
		Responses: refuses(changing, stopped, placing, sup.CodeDuplicateSupervisor, sup.CodeNameTaken,
			sup.CodeConflict, sup.CodeStopPending), Summary: "Start a supervisor", Tags: tags,
		Description: "Returns when all initial children are running. If one fails to start, the supervisor is not created. " +
			"Without `keep_data`, the request is refused if it would delete the saved state of a stopped supervisor.",
		DefaultStatus: http.StatusCreated,
	}, a.startSupervisor)
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/supervisors", OperationID: "list-supervisors",
		Responses: refuses(asking), Summary: "List supervisors", Tags: tags,
	}, func(ctx context.Context, in *struct {
		param.Reading
		After string `query:"after" doc:"The next value from the previous page."`
	}) (*read[supervisorList], error) {
		ans, err := a.read(ctx, in.Reading, backend.Query{Kind: backend.QuerySupervisors, After: in.After})
		if err != nil {
			return nil, err
		}
		list := supervisorList{Supervisors: []sup.Info{}, Next: ans.Next}
		for _, s := range ans.Supervisors {
			list.Supervisors = append(list.Supervisors, supervisorView(s))
		}
		return answered(ans, list), nil
	})
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/supervisors/{sup}", OperationID: "get-supervisor",
		Responses: refuses(asking, sup.CodeSupervisorNotFound), Summary: "Get a supervisor", Tags: tags,
	}, func(ctx context.Context, in *describeSupervisor) (*read[sup.Info], error) {
		q := backend.Query{Kind: backend.QuerySupervisor, Supervisor: in.Supervisor, Brief: in.Brief}
		if in.StateOf != "" {
			q.StateAt = in.Supervisor + "/" + sup.Name(in.StateOf)
		}
		ans, err := a.read(ctx, in.Reading, q)
		if err != nil {
			return nil, err
		}
		return answered(ans, supervisorView(*ans.Supervisor)), nil
	})
	register(a, huma.Operation{
		Method: http.MethodDelete, Path: "/v1/supervisors/{sup}", OperationID: "stop-supervisor",
		Responses: refuses(changing, stopped, sup.CodeStopPending, sup.CodeSupervisorNotFound),
		Summary:   "Stop a supervisor", Tags: tags,
		Description: "Stops the children in reverse start order, or all at once for simple_one_for_one and " +
			"`stop_order: together`. The stopped supervisor remains readable until its name is reused.",
	}, a.stopSupervisor)
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/supervisors/{sup}/count", OperationID: "count-children",
		Responses: refuses(asking, sup.CodeSupervisorNotFound), Summary: "Count a supervisor's children", Tags: tags,
	}, func(ctx context.Context, in *getSupervisor) (*read[sup.Counts], error) {
		ans, err := a.read(ctx, in.Reading, backend.Query{Kind: backend.QueryCount, Supervisor: in.Supervisor})
		if err != nil {
			return nil, err
		}
		return answered(ans, *ans.Count), nil
	})
}

func (a *api) startSupervisor(ctx context.Context, in *startSupervisor) (*created[sup.Info], error) {
	spec := in.Body
	if spec.Name == "" {
		spec.Name = backend.MadeName(in.IdempotencyKey)
	}
	spec, err := manifest(ctx, spec)
	if err != nil {
		return nil, err
	}
	warnings := append(warning.List(warning.Setting, spec.WarningsAt(time.Now())...), a.spreadWarnings(ctx, spec.Name, &in.Body)...)
	if slices.ContainsFunc(spec.Children, failsLater) {
		warnings = append(warnings, a.drift(ctx, &spec)...)
	}
	start := &fsm.StartSupervisor{Spec: spec, Home: a.node.Name(), KeepData: in.KeepData}
	done, err := a.node.Do(ctx, fsm.Command{StartSupervisor: start}, in.IdempotencyKey)
	if err != nil {
		return nil, err
	}
	info := spec.Shown()
	info.Status, info.ChildCount, info.CreatedIndex = sup.StatusRunning, len(spec.Children), done.Index
	if now, ok := a.after(ctx, done, backend.Query{Kind: backend.QuerySupervisor, Supervisor: spec.Name}); ok {
		info = asStarted(info, *now.Supervisor, done)
	}
	info.Warnings, _ = warning.Split(append(warnings, retainedKeys(done)...))
	return &created[sup.Info]{Location: "/v1/supervisors/" + url.PathEscape(string(spec.Name)), Body: supervisorView(info)}, nil
}

// failsLater reports whether a child may have a mistake that only the preflight check, and not its
// start, would reveal: it runs on a schedule, or may need longer to stop than its node allows.
func failsLater(c sup.ChildSpec) bool {
	return c.Schedule != nil || c.Behavior == sup.ExecBehavior && c.ShutdownTimeout.Std() > sup.DefaultShutdownTimeout.Std()
}

// manifest validates a spec and fills in its defaults.
func manifest(ctx context.Context, spec sup.Spec, wrong ...sup.FieldError) (sup.Spec, error) {
	spec, more := spec.Prepared()
	if wrong = append(wrong, explained(spec, more)...); len(wrong) > 0 {
		return spec, invalid(wrong...)
	}
	compactArgs(sup.ChildSpec{Supervisor: &spec})
	endValidation(ctx)
	return spec, nil
}

func (a *api) stopSupervisor(ctx context.Context, in *stopSupervisor) (*stopResponse[sup.Info], error) {
	stop := &fsm.StopSupervisor{Name: in.Supervisor, Reason: in.Reason, Now: in.Now, KeepData: in.KeepData}
	done, err := a.node.Do(ctx, fsm.Command{StopSupervisor: stop}, in.IdempotencyKey)
	if err != nil {
		return nil, err
	}
	info := sup.Info{Name: in.Supervisor, Status: sup.StatusStopped, Reason: in.Reason}
	if now, ok := a.after(ctx, done, backend.Query{Kind: backend.QuerySupervisor, Supervisor: in.Supervisor}); ok {
		info = asStopped(*now.Supervisor, in.Reason, done)
	}
	return &stopResponse[sup.Info]{orphanNodes(done), supervisorView(info)}, nil
}

// asStopped describes a supervisor as a stop left it. If it has started again, as it may have before
// a retry, only its settings are reported.
func asStopped(now sup.Info, reason string, done fsm.Outcome) sup.Info {
	if now.Status == sup.StatusStopped && !reused(now, done) {
		return now
	}
	return sup.Info{
		Name: now.Name, Status: sup.StatusStopped, Reason: cmp.Or(reason, sup.ReasonShutdown),
		Strategy: now.Strategy, Selector: now.Selector, AutoShutdown: now.AutoShutdown, Intensity: now.Intensity,
	}
}

// asStarted picks the view that answers a start request: now, if that supervisor is still running,
// otherwise made. A repeated request must get the first outcome.
func asStarted(made, now sup.Info, done fsm.Outcome) sup.Info {
	switch {
	case reused(now, done):
		return made
	case now.Status == sup.StatusRunning:
		return now
	}
	made.StartedAt, made.CreatedIndex = now.StartedAt, now.CreatedIndex
	return made
}

// reused reports whether a new supervisor has taken the name since the request completed.
func reused(now sup.Info, done fsm.Outcome) bool { return now.CreatedIndex > done.Index }

// after reads the state that a write produced, locally if this replica has caught up. It reports
// false if the read fails; callers then respond from the outcome alone.
func (a *api) after(ctx context.Context, done fsm.Outcome, q backend.Query) (backend.Answer, bool) {
	q.Stale = true
	if ans, err := a.node.Read(ctx, q); err == nil && ans.Index >= done.Index {
		return ans, true
	}
	q.Stale = false
	ans, err := a.node.Read(ctx, q)
	return ans, err == nil
}

// supervisorView replaces nil maps with empty ones and converts times to UTC.
func supervisorView(i sup.Info) sup.Info {
	if i.ChildrenByNode == nil {
		i.ChildrenByNode = map[sup.NodeName]int{}
	}
	i.StartedAt = i.StartedAt.UTC()
	return i
}
