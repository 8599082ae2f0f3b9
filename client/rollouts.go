package client

import (
	"context"

	"github.com/supnode/supnode/supervisor"
)

// RollingRestart implements [supervisor.Handle.RollingRestart].
func (c *Client) RollingRestart(ctx context.Context, n supervisor.Name, o supervisor.RestartOptions) (supervisor.RolloutInfo, error) {
	return fetch[supervisor.RolloutInfo](ctx, c, post("supervisors", string(n), "restart").with(o))
}

// CancelRollout implements [supervisor.Handle.CancelRollout].
func (c *Client) CancelRollout(ctx context.Context, n supervisor.Name) error {
	return c.do(ctx, post("supervisors", string(n), "cancel"))
}

// Scale implements [supervisor.Handle.Scale].
func (c *Client) Scale(ctx context.Context, set supervisor.Key, count int) ([]supervisor.Change, error) {
	r := post("supervisors", string(set.Supervisor), "sets", string(set.Child), "scale")
	list, err := fetch[changeList](ctx, c, r.with(map[string]int{"count": count}))
	return list.Changes, err
}
