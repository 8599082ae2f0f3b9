package httpclient

import (
	"context"
	"errors"
	"io"
	"net/http"
)

// Snapshot downloads a backup and passes it to take, which is called again after each failover.
func (c *Client) Snapshot(ctx context.Context, take func(io.Reader) error) error {
	next := func(err error) bool {
		var p *Problem
		return Passing(err) || errors.As(err, &p) && p.Code == "not_a_server"
	}
	return c.failover(ctx, next, func(addr string) error {
		return c.listen(ctx, addr, "application/octet-stream", Request{Method: http.MethodGet, Path: []string{"v1", "snapshot"}}, take)
	})
}
