package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

type listSchedules struct {
	param.Reading
	Supervisor sup.Name `query:"supervisor" doc:"Only the schedules of this supervisor."`
	After      string   `query:"after" doc:"The next value from the previous page."`
}

type scheduleList struct {
	Schedules []sup.ScheduleInfo `json:"schedules"`
	Next      string             `json:"next,omitempty" output:"none" doc:"Pass as after to get the next page. Omitted on the last page."`
}

type controlSchedule struct {
	param.Writing
	param.OneChild
}

type scheduleResult struct {
	Run uint64 `json:"run,omitempty" doc:"ID of the run that was begun."`
}

func (a *api) scheduleRoutes() {
	const path = "/v1/supervisors/{sup}/children/{child}/schedule"
	tags := []string{"schedules"}
	missing := []sup.Code{sup.CodeSupervisorNotFound, sup.CodeChildNotFound, sup.CodeConflict, sup.CodeOlderNodes}
	register(a, huma.Operation{
		Method: http.MethodGet, Path: "/v1/schedules", OperationID: "list-schedules", Summary: "List schedules", Tags: tags,
		Responses: refuses(asking, sup.CodeSupervisorNotFound, sup.CodeOlderNodes),
	}, func(ctx context.Context, in *listSchedules) (*read[scheduleList], error) {
		ans, err := a.read(ctx, in.Reading, backend.SchedulesQuery(sup.Key{Supervisor: in.Supervisor}, in.After))
		return answered(ans, scheduleList{append([]sup.ScheduleInfo{}, ans.Schedules...), ans.Next}), err
	})
	register(a, huma.Operation{
		Method: http.MethodGet, Path: path, OperationID: "get-schedule", Summary: "Get a schedule and its history", Tags: tags,
		Responses: refuses(asking, missing, stopped),
	}, func(ctx context.Context, in *getChild) (*read[sup.ScheduleInfo], error) {
		ans, err := a.read(ctx, in.Reading, backend.SchedulesQuery(in.Key(), ""))
		if err != nil {
			return nil, err
		}
		return answered(ans, ans.Schedules[0]), nil
	})
	for _, op := range []struct {
		action               sup.ScheduleAction
		summary, description string
	}{
		{
			sup.ScheduleRun, "Run a scheduled child now",
			"Returns when the run has begun. Works while paused; fails with conflict during a run.",
		},
		{
			sup.SchedulePause, "Pause a schedule",
			"Cancels a run that is queued or waiting. A running attempt continues, but is not retried.",
		},
		{sup.ScheduleResume, "Resume a schedule", "Times that passed during the pause do not run."},
		{sup.ScheduleReset, "Reset a schedule to the present", "For use after clocks were ahead. Times that ran early will run again."},
	} {
		register(a, huma.Operation{
			Method: http.MethodPost, Path: path + "/" + string(op.action), OperationID: string(op.action) + "-schedule", Tags: tags,
			Summary: op.summary, Description: op.description, Responses: refuses(changing, missing, stopped),
		}, func(ctx context.Context, in *controlSchedule) (*struct{ Body scheduleResult }, error) {
			cmd := &fsm.ControlSchedule{Key: in.Key(), Action: op.action}
			done, err := a.node.Do(ctx, fsm.Command{ControlSchedule: cmd}, in.IdempotencyKey)
			return &struct{ Body scheduleResult }{scheduleResult{done.Run}}, err
		})
	}
}

type schedulePreview struct {
	Child sup.ChildID `json:"child"`
	Next  []time.Time `json:"next" doc:"The next five times, in the schedule's zone."`
}

// maxPreviews bounds the schedules that a dry run previews.
const maxPreviews = 100

func previewSchedules(spec *sup.Spec, now time.Time) (previews []schedulePreview) {
	for i := 0; i < len(spec.Children) && len(previews) < maxPreviews; i++ {
		if c := &spec.Children[i]; c.Schedule != nil {
			next, delay := []time.Time{}, c.Schedule.Delay(sup.Key{Supervisor: spec.Name, Child: c.ID})
			for _, t := range c.Schedule.Next(now, 5) {
				next = append(next, t.Add(delay))
			}
			previews = append(previews, schedulePreview{c.ID, next})
		}
	}
	return previews
}
