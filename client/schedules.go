package client

import (
	"context"

	"github.com/supnode/supnode/supervisor"
)

// Schedules lists the schedules of a supervisor, or of all supervisors if n is empty.
func (c *Client) Schedules(ctx context.Context, n supervisor.Name) ([]supervisor.ScheduleInfo, error) {
	return fetchAll[supervisor.ScheduleInfo](ctx, c, get("schedules").param("supervisor", string(n)))
}

// Schedule implements [supervisor.Handle.Schedule].
func (c *Client) Schedule(ctx context.Context, k supervisor.Key) (supervisor.ScheduleInfo, error) {
	return fetch[supervisor.ScheduleInfo](ctx, c, get(childPath(k, "schedule")...))
}

// ControlSchedule implements [supervisor.Handle.ControlSchedule].
func (c *Client) ControlSchedule(ctx context.Context, k supervisor.Key, action supervisor.ScheduleAction) (run uint64, err error) {
	result, err := fetch[struct{ Run uint64 }](ctx, c, post(childPath(k, "schedule", string(action))...))
	return result.Run, err
}
