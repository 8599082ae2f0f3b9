package node

import (
	"context"

	"github.com/supnode/supnode/node/internal/notify"
)

// NotifyTargets are the URLs through which the servers report problems (docs/operating/notifications.md).
type NotifyTargets struct {
	Webhook   string `json:"webhook,omitempty" doc:"Receives a POST when a problem has lasted for a minute, and when it ends."`
	Heartbeat string `json:"heartbeat,omitempty" doc:"Receives a GET twice a minute while there is no critical problem."`
}

// SetNotifyTargets replaces both targets, after the leader has called each of them successfully. The zero
// value ends the notifications. The result is that of NotifyTargets.
func (n *Node) SetNotifyTargets(ctx context.Context, to NotifyTargets) (NotifyTargets, error) {
	by, _ := ctx.Value(askerKey{}).(string)
	stored, err := n.notify.Set(ctx, notify.Targets(to), by, idempotencyKey(ctx))
	return NotifyTargets(stored), err
}

// NotifyTargets returns the scheme and host of each target. The rest of a URL is secret.
func (n *Node) NotifyTargets(ctx context.Context) (NotifyTargets, error) {
	stored, err := n.notify.Get(ctx)
	return NotifyTargets(stored), err
}
