package httpclient

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
)

// Download copies the response to a GET request to w. It fails over only until a response begins.
func (c *Client) Download(ctx context.Context, path []string, w io.Writer) error {
	return c.failover(ctx, Passing, func(addr string) error {
		return c.listen(ctx, addr, "application/octet-stream", Request{Method: http.MethodGet, Path: path}, func(body io.Reader) error {
			if _, err := io.Copy(w, body); err != nil {
				return callbackError{fmt.Errorf("the download is incomplete: %w; the log of the node at %s may give the reason", err, addr)}
			}
			return nil
		})
	})
}

// Upload sends a request with a body of raw bytes. It fails over only while none of them has been read.
func (c *Client) Upload(ctx context.Context, r Request, body io.Reader) (ans Answer, err error) {
	var begun atomic.Bool
	r.stream = readerFunc(func(p []byte) (int, error) {
		begun.Store(true)
		return body.Read(p)
	})
	err = c.failover(ctx, func(err error) bool { return !begun.Load() && !MayCommit(err) && Passing(err) }, func(addr string) (err error) {
		ans, err = c.ask(ctx, addr, r)
		return err
	})
	return ans, err
}
