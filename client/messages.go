package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/actorhost"
	"github.com/supnode/supnode/internal/actors/msgrelay"
	"github.com/supnode/supnode/internal/actors/wire"
	"github.com/supnode/supnode/supervisor"
)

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

func (r router) Call(ctx context.Context, to actor.Ref, m actor.Message, _ []actorhost.Hop, reply any) error {
	req, err := messageRequest(to, "call", m, msgrelay.Timeout(ctx))
	if err != nil {
		return err
	}
	answer, err := fetch[message](ctx, r.Client, req)
	if err != nil {
		return actorError(to.Key(), m.Type(), err)
	}
	if err := wire.Read(answer.Wire, reply); err != nil {
		return &actor.MessageError{
			Node: "client", Key: to.Key(), Type: m.Type(), Answer: true,
			Err: fmt.Errorf("cannot decode the reply: %w", err),
		}
	}
	return nil
}

func messageRequest(to actor.Ref, verb string, m actor.Message, timeout time.Duration) (request, error) {
	value, err := m.Append(nil)
	if err != nil {
		return request{}, &actor.MessageError{Node: "client", Key: to.Key(), Type: m.Type(), Err: err}
	}
	r := post(childPath(supervisor.KeyOf(to.Key()), verb)...)
	r.message, r.trace = true, m.Trace()
	return r.with(message{m.Type(), value, to.Incarnation(), supervisor.Of(timeout)}), nil
}

func actorError(k actor.Key, typ string, err error) error {
	if errors.Is(err, ErrClosed) {
		return err
	}
	return msgrelay.Error("client", k, typ, err)
}
