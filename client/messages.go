package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/wire"
	"github.com/supnode/supnode/supervisor"
)

// maxCallTimeout is the longest call that the HTTP API allows.
const maxCallTimeout = 10 * time.Minute

// Ref returns a ref whose messages are sent through this client.
func (c *Client) Ref(n supervisor.Name, id supervisor.ChildID) supervisor.Ref {
	return c.refs.Ref(string(n), string(id))
}

// Bind binds a ref to this client, for example one that arrived in a reply.
func (c *Client) Bind(r supervisor.Ref) supervisor.Ref { return c.refs.Bind(r) }

// router implements actor.Router over HTTP. Values use the same encoding as between nodes.
type router struct{ *Client }

type message struct {
	Type        string              `json:"type"`
	Wire        []byte              `json:"wire"`
	Incarnation actor.Incarnation   `json:"incarnation,omitempty"`
	Timeout     supervisor.Duration `json:"timeout,omitempty"`
}

func (r router) Cast(ctx context.Context, to actor.Ref, m actor.Message) error {
	req, err := messageRequest(to, "cast", m, 0)
	if err != nil {
		return err
	}
	return actorError(to.Key(), m.Type(), r.do(ctx, req))
}

func (r router) Call(ctx context.Context, to actor.Ref, m actor.Message, _ []actor.Hop, reply any) error {
	deadline, _ := ctx.Deadline() // the System adds the default
	req, err := messageRequest(to, "call", m, min(max(time.Until(deadline), time.Millisecond), maxCallTimeout))
	if err != nil {
		return err
	}
	answer, err := fetch[message](ctx, r.Client, req)
	if err != nil {
		return actorError(to.Key(), m.Type(), err)
	}
	if err := wire.Read(answer.Wire, reply); err != nil {
		return &actor.MessageError{Node: "client", Key: to.Key(), Type: m.Type(), Answer: true, Err: fmt.Errorf("cannot decode the reply: %w", err)}
	}
	return nil
}

func messageRequest(to actor.Ref, verb string, m actor.Message, timeout time.Duration) (request, error) {
	value, err := m.Append(nil)
	if err != nil {
		return request{}, &actor.MessageError{Node: "client", Key: to.Key(), Type: m.Type(), Err: err}
	}
	r := post(childPath(supervisor.KeyOf(to.Key()), verb)...)
	r.message = true
	return r.with(message{m.Type(), value, to.Incarnation(), supervisor.Of(timeout)}), nil
}

// sentinelOf maps the problems that carry no MessageFailure.
var sentinelOf = map[supervisor.Code]error{
	supervisor.CodeBusy:               actor.ErrBusy,
	supervisor.CodeCallTimeout:        actor.ErrTimeout,
	supervisor.CodeChildNotFound:      actor.ErrGone,
	supervisor.CodeNoLeader:           actor.ErrNoNode,
	supervisor.CodeNotAnActor:         actor.ErrNotActor,
	supervisor.CodeOutcomeUnknown:     actor.ErrOutcomeUnknown,
	supervisor.CodeSupervisorNotFound: actor.ErrGone,
}

// actorError converts a failed request to the error that a node would return.
func actorError(k actor.Key, typ string, err error) error {
	p, ok := errors.AsType[*supervisor.Problem](err)
	switch {
	case err == nil, errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded), errors.Is(err, ErrClosed):
		return err
	case !ok:
		return matching(err, actor.ErrNoNode)
	case p.Code == supervisor.CodePayloadTooLarge:
		return &actor.MessageError{Node: "client", Key: k, Type: typ, Err: err}
	case p.Failure == nil:
		return matching(err, sentinelOf[p.Code])
	}
	f := p.Failure
	cause := actor.ErrorFromNames(f.Errors)
	switch f.Kind {
	case supervisor.FailedHandler:
		return &actor.HandlerError{Node: string(f.Node), Key: k, Type: typ, Text: f.Message, Err: cause}
	case supervisor.FailedPanic:
		return &actor.PanicError{Key: k, Type: typ, Value: f.Message}
	case supervisor.FailedRequest, supervisor.FailedReply:
		return &actor.MessageError{
			Node: string(f.Node), Key: k, Type: typ, Answer: f.Kind == supervisor.FailedReply, Err: matching(errors.New(f.Message), cause),
		}
	}
	return matching(err, cause)
}

// matching returns an error with the text of err that also matches sentinel, which may be nil.
func matching(err, sentinel error) error {
	if sentinel == nil {
		return err
	}
	return matchingError{err, sentinel}
}

type matchingError struct {
	error
	sentinel error
}

func (e matchingError) Unwrap() []error { return []error{e.sentinel, e.error} }
