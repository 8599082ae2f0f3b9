package httpclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// silence is the idle timeout of a stream. Nodes send a keepalive every few seconds.
const silence = 15 * time.Second

// retryStream reports whether to try the next node. Each node limits its number of streams.
func retryStream(err error) bool {
	var p *Problem
	return tryNext(err) || (errors.As(err, &p) && p.Code == "busy")
}

// callbackError wraps an error from the stream's consumer, which must not cause a failover.
type callbackError struct{ error }

func (e callbackError) Unwrap() error { return e.error }

// listen requests a stream of content type kind and passes its body to read.
func (c *Client) listen(ctx context.Context, addr, kind string, r Request, read func(io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	quiet := time.AfterFunc(c.silence, func() { cancel(fmt.Errorf("no data received for %s", c.silence)) })
	defer quiet.Stop()
	req, err := c.request(ctx, addr, r)
	if err != nil {
		return err
	}
	req.Header.Set("Accept", kind)
	res, err := c.http.Do(req)
	if err != nil {
		return unreachable(addr, causeOf(ctx, err))
	}
	defer res.Body.Close()
	heard := readerFunc(func(p []byte) (int, error) {
		quiet.Reset(c.silence)
		defer quiet.Stop() // a slow consumer must not trigger the timeout
		return res.Body.Read(p)
	})
	if res.StatusCode != http.StatusOK {
		read = func(in io.Reader) error {
			body, err := io.ReadAll(io.LimitReader(in, maxAnswer))
			if err != nil {
				return err
			}
			return problemOf(addr, res, body)
		}
	}
	switch err := read(heard); {
	case err == nil, errors.As(err, &callbackError{}), errors.As(err, new(*Problem)):
		return err
	default:
		return fmt.Errorf("connection to %s lost: %w", addr, causeOf(ctx, err))
	}
}

// readerFunc adapts a function to io.Reader.
type readerFunc func(p []byte) (int, error)

func (r readerFunc) Read(p []byte) (int, error) { return r(p) }

// causeOf prefers the reason for which ctx was canceled to err.
func causeOf(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		return cause
	}
	return err
}
