package client

import (
	"context"
	"time"

	"github.com/supnode/supnode/supervisor"
)

// Routes returns the URL, the ready replicas and the certificate's status for each host of each route.
// It works without a leader.
func (c *Client) Routes(ctx context.Context) ([]supervisor.RouteInfo, error) {
	list, err := fetch[struct{ Routes []supervisor.RouteInfo }](ctx, c, get("ports"))
	return list.Routes, err
}

// RenewCertificate orders a certificate for a host whose route uses ACME, and returns when that expires.
// The current certificate is served until then, and after a failure.
func (c *Client) RenewCertificate(ctx context.Context, host string) (expires time.Time, err error) {
	r := post("certificates", host, "renew")
	r.repeatable = true
	renewed, err := fetch[struct{ Expires time.Time }](ctx, c, r)
	return renewed.Expires, err
}

// SetMaintenance makes the routes of a top-level supervisor answer with a notice, or ends that if m is nil. It returns
// the nodes that are down or have not confirmed the change in time.
func (c *Client) SetMaintenance(
	ctx context.Context, n supervisor.Name, m *supervisor.Maintenance,
) (unconfirmed []supervisor.NodeName, err error) {
	r := del("supervisors", string(n), "maintenance")
	if m != nil {
		r = put("supervisors", string(n), "maintenance").with(m)
	}
	change, err := fetch[struct{ Unconfirmed []supervisor.NodeName }](ctx, c, r)
	return change.Unconfirmed, err
}
