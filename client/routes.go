package client

import (
	"context"

	"github.com/supnode/supnode/supervisor"
)

// Routes returns the URL, the ready replicas and the certificate's status for each host of each route.
// It works without a leader.
func (c *Client) Routes(ctx context.Context) ([]supervisor.RouteInfo, error) {
	list, err := fetch[struct{ Routes []supervisor.RouteInfo }](ctx, c, get("ports"))
	return list.Routes, err
}
