package httpclient

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"sync"

	"github.com/supnode/supnode/internal/bundle"
)

// PutBundle uploads a bundle, or only renews it if the cluster has it. progress is passed to
// Source.Pack.
func (c *Client) PutBundle(ctx context.Context, source *bundle.Source, progress func(done int64)) (Answer, error) {
	digest := string(source.Digest)
	ans, err := c.Do(ctx, Request{Method: http.MethodPost, Path: []string{"v1", "bundles", digest, "renew"}})
	if p, ok := errors.AsType[*Problem](err); !ok || p.Code != "not_retained" && p.Code != "node_unreachable" {
		return ans, err
	}
	next := func(err error) bool { return retryStream(err) || unknown(err) }
	err = c.failover(ctx, next, func(addr string) error {
		body, w := io.Pipe()
		var packing sync.WaitGroup
		var failure error
		packing.Go(func() {
			failure = source.Pack(w, progress)
			w.CloseWithError(failure)
		})
		ans, err = c.ask(ctx, addr, Request{
			Method: http.MethodPost, Path: []string{"v1", "bundles"},
			Query: url.Values{"digest": {digest}}, stream: body,
		})
		body.Close()
		if packing.Wait(); failure != nil && !errors.Is(failure, io.ErrClosedPipe) {
			return callbackError{failure}
		}
		return err
	})
	return ans, err
}

// DownloadBundle passes a bundle's archive to take, which is called again after each failover.
func (c *Client) DownloadBundle(ctx context.Context, digest string, take func(io.Reader) error) error {
	return c.failover(ctx, tryNext, func(addr string) error {
		return c.listen(ctx, addr, "application/octet-stream", Request{
			Method: http.MethodGet, Path: []string{"v1", "bundles", digest},
		}, take)
	})
}
