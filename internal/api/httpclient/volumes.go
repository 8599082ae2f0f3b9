package httpclient

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
)

// Download copies the response to a GET request to w. It fails over only until a response begins.
func (c *Client) Download(ctx context.Context, path []string, w io.Writer) error {
	return c.failover(ctx, tryNext, func(addr string) error {
		return c.listen(ctx, addr, "application/octet-stream", Request{Method: http.MethodGet, Path: path}, func(body io.Reader) error {
			var end tail
			_, err := io.Copy(w, io.TeeReader(body, &end))
			if i := bytes.LastIndex(end, []byte(DownloadFailure)); err != nil && i >= 0 {
				return callbackError{fmt.Errorf("the download is incomplete: %s", end[i+len(DownloadFailure):])}
			} else if err != nil {
				return callbackError{fmt.Errorf("the download is incomplete: %w; the log of the node at %s may give the reason", err, addr)}
			}
			return nil
		})
	})
}

// DownloadFailure precedes the reason at the end of a download that the node aborts. A trailer cannot carry
// it, because the response must not look complete to other clients.
const DownloadFailure = "\nsupnode aborted this download: "

// tail keeps the last bytes that are written to it.
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	const size = 8 << 10
	kept := p[max(0, len(p)-size):]
	*t = append(slices.Delete(*t, 0, max(0, len(*t)+len(kept)-size)), kept...)
	return len(p), nil
}

// Upload sends a request with a body of raw bytes. It fails over only while none of them has been read.
func (c *Client) Upload(ctx context.Context, r Request, body io.Reader) (ans Answer, err error) {
	var begun atomic.Bool
	r.stream = readerFunc(func(p []byte) (int, error) {
		begun.Store(true)
		return body.Read(p)
	})
	err = c.failover(ctx, func(err error) bool { return !begun.Load() && !MayCommit(err) && tryNext(err) }, func(addr string) (err error) {
		ans, err = c.ask(ctx, addr, r)
		return err
	})
	return ans, err
}
