package httpclient

import (
	"context"
	"io"
	"net/http"
)

// Snapshot downloads a backup and passes it to take, which is called again after each failover.
func (c *Client) Snapshot(ctx context.Context, take func(io.Reader) error) error {
	return c.failover(ctx, tryNext, func(addr string) error {
		return c.listen(ctx, addr, "application/octet-stream", Request{Method: http.MethodGet, Path: []string{"v1", "snapshot"}}, take)
	})
}
