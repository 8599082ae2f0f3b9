package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/admin/internal/param"
	"github.com/supnode/supnode/internal/api/httpclient"
	sup "github.com/supnode/supnode/supervisor"
)

// callTimeout is how long a call may take unless its body says otherwise.
const callTimeout = sup.Duration(actor.DefaultCallTimeout)

type callMessage struct {
	Type    string          `json:"type" minLength:"1" maxLength:"128" doc:"The message type, as defined by the behavior." example:"pool.process"`
	Value   json.RawMessage `json:"value,omitempty" doc:"The message payload. Defaults to null."`
	Timeout *sup.Duration   `json:"timeout,omitempty" doc:"How long to wait for the child to start and reply: 5s by default, at most 10m." example:"5s"`
	param.Typed
}

type castMessage struct {
	Type  string          `json:"type" minLength:"1" maxLength:"128" doc:"The message type, as defined by the behavior." example:"pool.reset"`
	Value json.RawMessage `json:"value,omitempty" doc:"The message payload. Defaults to null."`
	param.Typed
}

type call struct {
	param.Writing
	param.OneChild
	param.Traced
	Body callMessage
}

type cast struct {
	param.Writing
	param.OneChild
	param.Traced
	Body castMessage
}

// reply is the answer to a call.
type reply struct {
	Reply json.RawMessage `json:"reply" doc:"The actor's reply."`
	Wire  []byte          `json:"wire,omitempty" doc:"The reply to a message sent in the binary encoding."`
}

// delivering lists the error codes of message delivery.
var delivering = []sup.Code{
	sup.CodeNoLeader, sup.CodeSupervisorNotFound, sup.CodeChildNotFound, sup.CodeNotAnActor,
	sup.CodeCallFailed, sup.CodeOutcomeUnknown, sup.CodeIdempotencyKeyReused,
}

func (a *api) messageRoutes() {
	tags := []string{"messages"}
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/supervisors/{sup}/children/{child}/call",
		OperationID: "call-child", Summary: "Call an actor child", Tags: tags,
		Metadata:  map[string]any{audited: auditTokens},
		Responses: refuses(delivering, stopped, sup.CodeCallTimeout),
		Description: "Waits for the child to start and reply. A call is delivered at most once; after call_timeout or " +
			"outcome_unknown it may or may not have been processed. Calls that share an Idempotency-Key are " +
			"processed once, on any node, and all receive the first reply. If the call had no effect, the key " +
			"can be used again. Replies over 64 KiB are not stored, so a repeat fails with outcome_unknown, " +
			"as does a call whose node was lost before it recorded the result.",
	}, a.call)
	register(a, huma.Operation{
		Method: http.MethodPost, Path: "/v1/supervisors/{sup}/children/{child}/cast",
		OperationID: "cast-to-child", Summary: "Cast to an actor child", Tags: tags,
		Metadata:      map[string]any{audited: auditTokens},
		Responses:     refuses(delivering, stopped),
		Description:   "Returns when the message is queued. Casts that share an Idempotency-Key queue one message.",
		DefaultStatus: http.StatusAccepted,
	}, a.cast)
}

func (a *api) cast(ctx context.Context, in *cast) (*struct{}, error) {
	endValidation(ctx)
	return nil, a.node.CastChild(ctx, in.Key(), incoming(in.Body.Typed, in.Body.Type, in.Trace, in.Body.Value), in.IdempotencyKey)
}

func (a *api) call(ctx context.Context, in *call) (*struct{ Body reply }, error) {
	timeout := callTimeout
	if in.Body.Timeout != nil {
		timeout = *in.Body.Timeout
	}
	if timeout <= 0 || timeout > sup.Duration(httpclient.MaxTimeout) {
		return nil, invalidAt("timeout", "invalid timeout %s: expected a positive duration up to %s, such as 5s", timeout, httpclient.MaxTimeout)
	}
	endValidation(ctx)
	answer, err := a.node.CallChild(ctx, in.Key(), incoming(in.Body.Typed, in.Body.Type, in.Trace, in.Body.Value),
		time.Duration(timeout), in.IdempotencyKey)
	if err != nil {
		return nil, err
	}
	if in.Body.Wire != nil {
		return &struct{ Body reply }{reply{Wire: answer}}, nil
	}
	return &struct{ Body reply }{reply{Reply: answer}}, nil
}

func incoming(t param.Typed, typ, trace string, value json.RawMessage) actor.Incoming {
	return actor.Incoming{Type: typ, Value: compact(value), Wire: t.Wire, Incarnation: actor.Incarnation(t.Incarnation), Trace: trace}
}
