// Package client connects a program to a supnode cluster without joining it. It uses the HTTP API
// and does not depend on Raft. Most programs need only these names:
//
//   - [New] creates a [Client] from a [Config], and [Client.Close] releases it.
//   - [Client.Ref] addresses a child, and [WithIdempotencyKey] makes a message safe to repeat.
//   - [Client.OnLifecycleEvent] follows the cluster's events.
//
// A [Client] can be used wherever package supervisor accepts a node, and its refs work with the
// typed messages of package actor:
//
//	c, err := client.New(client.Config{Addrs: []string{"n1:8101", "n2:8101", "n3:8101"}})
//	accounts, err := supervisor.Ensure(ctx, c, options)
//	balance, err := Deposit.Call(ctx, c.Ref("accounts", "alice").OrStart(), 100)
//
// Errors match the same types as on a node, with errors.As and errors.Is.
//
// # Newer clusters
//
// The client ignores the fields of an answer that it does not know, and passes on unknown kinds of
// selectors, events and errors. Only [Client.Export] refuses such an answer.
//
// # Failover
//
// If a node is unreachable or has no leader, the client tries the other addresses, and keeps
// retrying for [Config.RetryFor]. Every change carries an idempotency key, so retries never execute it
// twice. A message has a key only if the caller supplies one with [WithIdempotencyKey], which costs two
// Raft commits. Without a key it is resent only if no node can have delivered it, and otherwise fails
// with actor.ErrOutcomeUnknown. One that reached no node fails with actor.ErrNoNode.
//
// If a node accepts connections but does not respond, a read is also sent to the next address after
// one second. A write moves on after six.
package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/api/httpclient"
	"github.com/supnode/supnode/internal/api/notice"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/supervisor"
)

// DefaultRetryFor is the default of Config.RetryFor.
const DefaultRetryFor = 10 * time.Second

// ErrClosed is returned for requests on a closed Client.
var ErrClosed = errors.New("the client is closed")

// Config configures a Client.
type Config struct {
	// Addrs lists admin addresses: URLs, host:port pairs or unix:/path. At least one is required.
	Addrs []string
	// Token is the bearer token, if the cluster requires one.
	Token string
	// TLS configures https connections. The default trusts the system's certificate authorities.
	// If it is set, host:port addresses use https.
	TLS *tls.Config
	// LeaderTimeout is how long each node waits for a leader. The default is the node's, 10 seconds.
	LeaderTimeout time.Duration
	// RetryFor is how long to retry after all addresses have failed. A negative value tries each
	// address once.
	RetryFor time.Duration
}

// Client is a connection to a cluster. It is safe for concurrent use.
type Client struct {
	noticeHolder
	http     *httpclient.Client
	retryFor time.Duration
	refs     *actorhost.System // runs no actors; sends the messages of this client's refs

	open  context.Context // canceled by Close
	close context.CancelFunc
}

// noticeHolder hides the embedded field through which package supervisor warns.
type noticeHolder = notice.Holder

var _ actor.Cluster = (*Client)(nil)

// New returns a Client. It does not contact the cluster; see [Client.WaitReady].
func New(cfg Config) (*Client, error) {
	t, err := httpclient.NewTLS(cfg.Addrs, cfg.Token, cfg.TLS)
	if err != nil {
		return nil, err
	}
	t.Timeout = cfg.LeaderTimeout
	c := &Client{noticeHolder: notice.NewHolder(slog.Warn), http: t, retryFor: cmp.Or(cfg.RetryFor, DefaultRetryFor)}
	c.refs = actor.NewSystem(actorhost.Options{Node: "client", Router: router{c}, Cluster: c, External: true})
	c.open, c.close = context.WithCancel(context.Background())
	return c, nil
}

// Close cancels requests and subscriptions in progress and closes the connections.
func (c *Client) Close() {
	c.close()
	c.http.Close()
}

func init() {
	httpclient.Of = func(c any) *httpclient.Client { return c.(*Client).http }
}

// WithIdempotencyKey sets the key of the write or message sent with ctx. A program that repeats the
// request with the same key within 24 hours, even after a restart, gets the original result. Use
// each key for one request only.
func WithIdempotencyKey(ctx context.Context, key string) context.Context {
	return reqctx.WithIdempotencyKey(ctx, key)
}

// AtOnce makes stops, terminations and restarts requested with ctx kill the children immediately.
func AtOnce(ctx context.Context) context.Context { return reqctx.WithAtOnce(ctx) }

// transient reports whether err may go away without a change to the configuration.
func transient(err error) bool { return httpclient.Passing(err) && !httpclient.Untrusted(err) }

// request is an API request with a path relative to /v1.
type request struct {
	method     string
	path       []string
	query      url.Values
	body       any // []byte is sent as is, anything else as JSON
	ifMatch    string
	trace      string
	message    bool // outcome_unknown is the recorded result, so a retry cannot change it
	repeatable bool // executing it twice is harmless, so it needs no key
}

func get(path ...string) request  { return request{method: http.MethodGet, path: path} }
func post(path ...string) request { return request{method: http.MethodPost, path: path} }
func put(path ...string) request  { return request{method: http.MethodPut, path: path} }
func del(path ...string) request  { return request{method: http.MethodDelete, path: path} }

func (r request) with(body any) request {
	r.body = body
	return r
}

// param sets a query parameter, unless value is empty.
func (r request) param(name, value string) request {
	if value != "" {
		if r.query == nil {
			r.query = url.Values{}
		}
		r.query.Set(name, value)
	}
	return r
}

// flag sets a query parameter to true if on is.
func (r request) flag(name string, on bool) request {
	if on {
		return r.param(name, "true")
	}
	return r
}

// stopping applies AtOnce.
func (r request) stopping(ctx context.Context) request { return r.flag("now", reqctx.AtOnce(ctx)) }

func (r request) encode(key string) (req httpclient.Request, err error) {
	if slices.Contains(r.path, "") { // it would address a different resource
		return req, supervisor.InvalidSpec([]supervisor.FieldError{{Location: "name", Message: "names and IDs must not be empty"}})
	}
	req = httpclient.Request{
		Method: r.method, Path: append([]string{"v1"}, r.path...), Query: r.query,
		Key: key, IfMatch: r.ifMatch, Trace: r.trace,
	}
	req.Unkeyed, req.Repeatable = r.message || r.repeatable, r.repeatable
	if key == "" && !req.Unkeyed {
		req.Key = rand.Text()
	}
	switch body := r.body.(type) {
	case nil:
	case []byte:
		req.Body = body
	default:
		if req.Body, err = json.Marshal(body); err != nil {
			return req, supervisor.InvalidSpec([]supervisor.FieldError{{Location: "request", Message: err.Error()}})
		}
	}
	return req, nil
}

// untilClosed returns a context that Close cancels with ErrClosed.
func (c *Client) untilClosed(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	if c.open.Err() != nil {
		cancel(ErrClosed)
	}
	stop := context.AfterFunc(c.open, func() { cancel(ErrClosed) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// contextError is like ctx.Err, but reports ErrClosed for a context canceled by Close.
func contextError(ctx context.Context) error {
	if context.Cause(ctx) == ErrClosed {
		return ErrClosed
	}
	return ctx.Err()
}

// send performs r, with failover and the retries that cannot execute it twice.
func (c *Client) send(ctx context.Context, r request) (answer httpclient.Answer, err error) {
	req, err := r.encode(reqctx.IdempotencyKey(ctx))
	if err != nil {
		return answer, err
	}
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	hook := httpclient.ResponseHook(ctx)
	var firstFailure time.Time
	uncertain := false
	// A busy node may reject a retry without looking up its key, which settles nothing.
	unsettled := func() bool {
		return httpclient.Passing(err) || uncertain && errors.As(err, new(*supervisor.BusyError))
	}
	_ = poll.Until(ctx, func() (bool, error) {
		if answer, err = c.http.Do(ctx, req); hook != nil {
			hook(answer, err)
		}
		if err == nil || httpclient.Untrusted(err) {
			return true, nil
		}
		firstFailure = cmp.Or(firstFailure, time.Now())
		uncertain = uncertain || r.method != http.MethodGet && httpclient.MayCommit(err)
		retry := unsettled() || !r.message && errors.As(err, new(*supervisor.OutcomeUnknownError))
		return !retry || !req.MayRepeat(err) || time.Since(firstFailure) >= c.retryFor, nil
	})
	switch {
	case err == nil || !unsettled():
	case r.message && !uncertain && ctx.Err() != context.Canceled && (ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded)):
		c.http.PreferNext()
		err = fmt.Errorf("the message was not sent: %v", err) // as a timeout, it would mean that the handler may have run
	case ctx.Err() != nil:
		if errors.Is(err, context.DeadlineExceeded) {
			c.http.PreferNext() // the node may be frozen
		}
		err = fmt.Errorf("%w (last attempt: %v)", contextError(ctx), err)
	case uncertain:
		err = fmt.Errorf("%w: %w", &supervisor.Problem{
			Code: supervisor.CodeOutcomeUnknown, Detail: "the request may have taken effect",
		}, err)
	}
	return answer, err
}

// do performs a request whose response is not needed.
func (c *Client) do(ctx context.Context, r request) error {
	_, err := c.send(ctx, r)
	return err
}

// fetch performs a request and decodes its response.
func fetch[T any](ctx context.Context, c *Client, r request) (result T, err error) {
	answer, err := c.send(ctx, r)
	if err == nil {
		err = answer.Into(&result)
	}
	return result, err
}

// fetchAll reads every page of a list. Its field has the name of the last path element.
func fetchAll[T any](ctx context.Context, c *Client, r request) (all []T, err error) {
	var invalid error // reported at the end, so that a response hook sees every page
	for {
		page, err := fetch[map[string]json.RawMessage](ctx, c, r)
		if err != nil {
			return nil, err
		}
		var items []T
		var next string
		invalid = cmp.Or(invalid, httpclient.Decode(page[r.path[len(r.path)-1]], &items))
		if page["next"] != nil {
			invalid = cmp.Or(invalid, json.Unmarshal(page["next"], &next))
		}
		if all = append(all, items...); next == "" {
			break
		}
		r = r.param("after", next)
	}
	if invalid != nil {
		return nil, fmt.Errorf("decode response: %w", invalid)
	}
	return all, nil
}
