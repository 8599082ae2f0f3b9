package session

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/supnode/supnode/cli/internal/eventline"
	api "github.com/supnode/supnode/client"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/internal/stream/mux"
	"github.com/supnode/supnode/supervisor"
)

// Operation is a call to a method of the typed client.
type Operation[T any] func(*api.Client, context.Context) (T, error)

// With binds the argument of a method that returns a value.
func With[A, T any](method func(*api.Client, context.Context, A) (T, error), arg A) Operation[T] {
	return func(cl *api.Client, ctx context.Context) (T, error) { return method(cl, ctx, arg) }
}

// Action binds the argument of a method that returns only an error.
func Action[A any](method func(*api.Client, context.Context, A) error, arg A) Operation[any] {
	return func(cl *api.Client, ctx context.Context) (any, error) { return nil, method(cl, ctx, arg) }
}

// InspectManifest reads a supervisor's current manifest without the settings that this release does not know.
func InspectManifest(n supervisor.Name) Operation[supervisor.Export] {
	return func(cl *api.Client, ctx context.Context) (supervisor.Export, error) {
		return cl.Export(reqctx.WithPartialManifest(ctx), n, 0)
	}
}

// Fetch returns the typed result of op.
func Fetch[T any](ctx context.Context, s *Session, op Operation[T]) (value T, err error) {
	cl, err := s.Client()
	if err != nil {
		return value, err
	}
	return op(cl, ctx)
}

// Result is the outcome of an operation whose requests succeeded.
type Result[T any] struct {
	Value     T
	DecodeErr error               // why Value is invalid; -o json does not need it
	Pages     []httpclient.Answer // at least one
}

// Send performs op and records its responses.
func Send[T any](ctx context.Context, s *Session, op Operation[T]) (r Result[T], err error) {
	ctx = httpclient.WithResponseHook(ctx, func(ans httpclient.Answer, failed error) {
		if err = failed; err == nil {
			r.Pages = append(r.Pages, ans)
		}
	})
	r.Value, r.DecodeErr = Fetch(ctx, s, op)
	if err == nil && len(r.Pages) == 0 {
		err = r.DecodeErr // nothing was sent
	}
	return r, err
}

// Items returns the undecoded elements of a list field from all pages.
func (r Result[T]) Items(field string) ([]json.RawMessage, error) {
	all := []json.RawMessage{}
	for _, ans := range r.Pages {
		var page map[string]json.RawMessage
		var items []json.RawMessage
		if err := ans.Into(&page); err != nil {
			return nil, err
		}
		if err := (httpclient.Answer{Body: page[field]}).Into(&items); err != nil {
			return nil, err
		}
		all = append(all, items...)
	}
	return all, nil
}

// Display performs op and prints the response: verbatim under -o json, otherwise with print.
func Display[T any](ctx context.Context, s *Session, op Operation[T], print func(httpclient.Answer) error) error {
	r, err := Send(ctx, s, op)
	if err != nil {
		return err
	}
	s.warnOfOrphans(r.Pages[0])
	return s.PrintAnswer(r.Pages[0], print)
}

// DisplayList is like Display for a paginated list. Under -o json it merges field from all pages.
func DisplayList[T any](ctx context.Context, s *Session, op Operation[[]T], field string, print func([]T) error) error {
	r, err := Send(ctx, s, op)
	switch {
	case err != nil:
		return err
	case s.JSON():
		items, err := r.Items(field)
		if err != nil {
			return err
		}
		return s.PrintJSONList(field, items)
	case r.DecodeErr != nil:
		return r.DecodeErr
	}
	return print(r.Value)
}

// Do sends a request that has no typed method.
func (s *Session) Do(ctx context.Context, r httpclient.Request) (httpclient.Answer, error) {
	cl, err := s.HTTP()
	if err != nil {
		return httpclient.Answer{}, err
	}
	return cl.Do(ctx, r)
}

// Get decodes the resource at a path into v.
func (s *Session) Get(ctx context.Context, v any, query url.Values, path ...string) error {
	cl, err := s.HTTP()
	if err != nil {
		return err
	}
	return cl.Get(ctx, v, query, path...)
}

// Show is like Display for a request that has no typed method. That includes manifests, which are
// sent as written so that the node validates them and errors map back to lines.
func (s *Session) Show(ctx context.Context, r httpclient.Request, print func(httpclient.Answer) error) error {
	ans, err := s.Do(ctx, r)
	if err != nil {
		return err
	}
	s.warnOfOrphans(ans)
	return s.PrintAnswer(ans, print)
}

// FailedWith reports whether err is an API error with one of the codes.
func FailedWith(err error, codes ...supervisor.Code) bool {
	p, ok := errors.AsType[*httpclient.Problem](err)
	return ok && slices.Contains(codes, supervisor.Code(p.Code))
}

// ProblemCode returns the code with which a node refused a request or a connection, if it did.
func ProblemCode(err error) supervisor.Code {
	if p, ok := errors.AsType[*httpclient.Problem](err); ok {
		return supervisor.Code(p.Code)
	}
	if r, ok := errors.AsType[*mux.Refusal](err); ok {
		return supervisor.Code(r.Code)
	}
	return ""
}

// EventPage is a decoded page of GET /v1/events.
type EventPage struct {
	Events []supervisor.Event
	LastID uint64 `json:"last_id"`
}

// PollInterval is the pause between two reads of a resource that a command waits for.
const PollInterval = 200 * time.Millisecond

// maxOutage is how long polling tolerates an unreachable or leaderless cluster.
const maxOutage = time.Minute

// PollUntil reads a resource until check returns an error or no longer names anything to wait for,
// and returns the last response. A timeout of 0 means no limit.
func PollUntil[T any](
	ctx context.Context, s *Session, timeout time.Duration, op Operation[T], check func(T) (waiting string, err error),
) (Result[T], error) {
	ctx, cancel := WithTimeout(ctx, timeout)
	defer cancel()
	var reached time.Time
	for shown := "no response"; ; poll.Sleep(ctx, PollInterval) {
		r, err := Send(ctx, s, op)
		switch {
		case ctx.Err() != nil:
			return r, fmt.Errorf("%w: %s", context.Cause(ctx), shown)
		case err != nil && httpclient.Passing(err) && time.Since(reached) < maxOutage:
			continue
		case err != nil || r.DecodeErr != nil:
			return r, cmp.Or(err, r.DecodeErr)
		}
		waiting, err := check(r.Value)
		if waiting == "" || err != nil {
			return r, err
		}
		if waiting != shown && !s.JSON() {
			for line := range strings.SplitSeq(waiting, "\n") {
				fmt.Fprintln(s.Err, eventline.Printable(line))
			}
		}
		reached, shown = time.Now(), waiting
	}
}

// WithTimeout limits ctx unless timeout is 0.
func WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %s", timeout))
}
