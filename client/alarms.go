package client

import (
	"context"

	"github.com/supnode/supnode/supervisor"
)

// Alarms lists the pending alarms and undelivered durable messages of a child, or of all children of a
// supervisor if k.Child is empty. If failing is set, it lists only those with a failed attempt.
func (c *Client) Alarms(ctx context.Context, k supervisor.Key, failing bool) ([]supervisor.AlarmInfo, error) {
	r := get("supervisors", string(k.Supervisor), "alarms").param("child", string(k.Child))
	r = r.flag("failing", failing)
	return fetchAll[supervisor.AlarmInfo](ctx, c, r)
}

// CancelAlarm removes an alarm or an undelivered durable message, by the name that Alarms lists. It
// returns a *supervisor.NameNotFoundError if there is none.
func (c *Client) CancelAlarm(ctx context.Context, k supervisor.Key, name string) error {
	return c.do(ctx, del(childPath(k, "alarms", name)...))
}
