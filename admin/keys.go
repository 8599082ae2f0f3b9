package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/internal/actors/keytext"
	"github.com/supnode/supnode/internal/api/backend"
	sup "github.com/supnode/supnode/supervisor"
)

// maxKeyStarts bounds the attempts to reach a key that is deleted whenever it has been created.
const maxKeyStarts = 16

func (a *api) keyRoutes() {
	tags := []string{"messages"}
	creating := []sup.Code{sup.CodeWrongStrategy, sup.CodeNotRunning, sup.CodeCallTimeout}
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/supervisors/{sup}/call", OperationID: "call-key", Summary: "Call a key", Tags: tags,
		Metadata: map[string]any{audited: auditTokens}, Responses: refuses(delivering, stopped, placing, creating),
		Description: "Calls the child of a simple_one_for_one supervisor that has this key, and creates it if it is missing.",
	}, func(ctx context.Context, in *struct {
		param.Writing
		param.OneKey
		param.Traced
		Body callMessage
	}) (answer *struct{ Body reply }, err error) {
		timeout := callTimeout
		if in.Body.Timeout != nil {
			timeout = *in.Body.Timeout
		}
		err = a.sendToKey(ctx, in.OneKey, time.Duration(timeout), func(to param.OneChild) error {
			answer, err = a.call(ctx, &call{in.Writing, to, in.Traced, in.Body})
			return err
		})
		return answer, err
	})
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/supervisors/{sup}/cast", OperationID: "cast-to-key", Summary: "Cast to a key", Tags: tags,
		Metadata: map[string]any{audited: auditTokens}, Responses: refuses(delivering, stopped, placing, creating),
		Description:   "Casts to the child of a simple_one_for_one supervisor that has this key, and creates it if it is missing.",
		DefaultStatus: http.StatusAccepted,
	}, func(ctx context.Context, in *struct {
		param.Writing
		param.OneKey
		param.Traced
		Body castMessage
	}) (*struct{}, error) {
		return nil, a.sendToKey(ctx, in.OneKey, time.Duration(callTimeout), func(to param.OneChild) error {
			_, err := a.cast(ctx, &cast{in.Writing, to, in.Traced, in.Body})
			return err
		})
	})
}

// sendToKey sends a message, and creates its recipient if that is missing. timeout bounds the creation.
func (a *api) sendToKey(ctx context.Context, key param.OneKey, timeout time.Duration, send func(param.OneChild) error) error {
	to := param.OneChild{Supervisor: key.Supervisor, Child: keytext.ID(key.Text)}
	if !to.Child.Valid() {
		return invalidAt("key", "the key has %d bytes, and the limit is %d; use a hash of it", len(key.Text), keytext.MaxBytes)
	}
	starting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for starts := 0; ; starts++ {
		if err := send(to); starts == maxKeyStarts || !errors.As(err, new(*sup.ChildNotFoundError)) {
			return err
		}
		switch err := a.startActorKey(starting, to.Key()); {
		case err == nil, errors.As(err, new(*sup.ChildNotFoundError)): // an idle key may be deleted at any time
		case starting.Err() != nil && ctx.Err() == nil:
			return &sup.Problem{Code: sup.CodeCallTimeout, Supervisor: to.Supervisor, Child: to.Child,
				Detail: fmt.Sprintf("child %s did not start within %s, so the message was not sent: %s", to.Key(), timeout, err)}
		default:
			return err
		}
	}
}

// startActorKey creates a key, unless it would be a command, which no message can reach.
func (a *api) startActorKey(ctx context.Context, k sup.Key) error {
	ans, err := a.node.Read(ctx, backend.Query{Kind: backend.QuerySupervisor, Supervisor: k.Supervisor, Brief: true})
	if err != nil {
		return err
	}
	if template := ans.Supervisor.ChildTemplate; template != nil && template.Behavior == sup.ExecBehavior {
		return &sup.Problem{Code: sup.CodeNotAnActor, Supervisor: k.Supervisor, Child: k.Child,
			Detail: fmt.Sprintf("the children of supervisor %s are commands and cannot receive messages", k.Supervisor)}
	}
	return a.node.GetOrStartChild(ctx, k, nil)
}
