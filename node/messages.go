package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/msgrelay"
	"github.com/supnode/supnode/node/courier"
	"github.com/supnode/supnode/node/internal/actors/delivery"
	"github.com/supnode/supnode/node/internal/actors/locator"
	"github.com/supnode/supnode/node/internal/request"
	sup "github.com/supnode/supnode/supervisor"
)

// CallChild sends a JSON-encoded call to an actor on any node and returns the reply. A zero timeout
// means actor.DefaultCallTimeout. The call is delivered at most once. If key is set, that holds for
// all calls with this idempotency key, and retries get the first reply unless it exceeds
// fsm.MaxReply bytes. Errors are *supervisor.Problem.
func (n *Node) CallChild(ctx context.Context, k sup.Key, in actor.Incoming, timeout time.Duration, key string) (json.RawMessage, error) {
	if timeout <= 0 {
		timeout = actor.DefaultCallTimeout
	}
	if key == "" {
		reply, _, err := n.call(ctx, k, in, timeout)
		return reply, err
	}
	send := func(ctx context.Context) (json.RawMessage, error) {
		reply, noEffect, err := n.call(ctx, k, in, timeout)
		if noEffect {
			err = delivery.NoEffect(err)
		}
		return reply, err
	}
	return n.deliveries.Once(ctx, delivery.NewMessage(k, in, false, timeout), key, send)
}

func (n *Node) call(ctx context.Context, k sup.Key, in actor.Incoming, timeout time.Duration) (reply json.RawMessage, noEffect bool, err error) {
	within, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reply, err = n.courier.CallJSON(within, actor.RefTo(string(k.Supervisor), string(k.Child)).PinnedTo(in.Incarnation), in)
	if err != nil && ctx.Err() != nil {
		return nil, false, request.OutcomeUnknown(k, fmt.Sprintf("the call of %s was canceled before child %s answered: it may have been handled and is not retried", in.Type, k))
	}
	return reply, courier.HadNoEffect(err), messageError(k, in, err, timeout)
}

// CastChild queues a JSON-encoded message for an actor on any node. If key is set, all casts with
// this idempotency key queue one message. Errors are *supervisor.Problem or the context's error.
func (n *Node) CastChild(ctx context.Context, k sup.Key, in actor.Incoming, key string) error {
	if key == "" {
		return n.cast(ctx, k, in)
	}
	send := func(ctx context.Context) (json.RawMessage, error) {
		if err := n.cast(ctx, k, in); err != nil {
			return nil, delivery.NoEffect(err)
		}
		return nil, nil
	}
	_, err := n.deliveries.Once(ctx, delivery.NewMessage(k, in, true, 0), key, send)
	return err
}

func (n *Node) cast(ctx context.Context, k sup.Key, in actor.Incoming) error {
	asking, cancel := context.WithTimeout(ctx, request.LeaderTimeout(ctx))
	defer cancel()
	err := n.courier.CastJSON(asking, actor.RefTo(string(k.Supervisor), string(k.Child)).PinnedTo(in.Incarnation), in)
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	return messageError(k, in, err, 0)
}

// sendOnce implements actor.Options.SendOnce, with the same record and errors as a client's message.
func (n *Node) sendOnce(ctx context.Context, key string, to actor.Key, in actor.Incoming, cast bool) (reply []byte, err error) {
	if cast {
		err = n.CastChild(ctx, sup.KeyOf(to), in, key)
	} else {
		reply, err = n.CallChild(ctx, sup.KeyOf(to), in, msgrelay.Timeout(ctx), key)
	}
	if errors.As(err, new(*sup.OutcomeUnknownError)) && ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return reply, msgrelay.Error(string(n.cfg.Name), to, in.Type, err)
}

// drainDeliveries gives the results of messages with an idempotency key time to be recorded. Without a
// leader they cannot be.
func (n *Node) drainDeliveries(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(n.peers.Lease().TTL))
	defer cancel()
	n.deliveries.Drain(ctx)
}

// messageError converts the result of a send. Typed clients also get the structured failure.
func messageError(k sup.Key, in actor.Incoming, err error, timeout time.Duration) error {
	if err == nil {
		return nil
	}
	p := *messageProblem(k, in.Type, err, timeout)
	if in.Wire != nil {
		p.Failure = failureOf(err)
	}
	return &p
}

func failureOf(err error) *sup.MessageFailure {
	f := &sup.MessageFailure{Kind: sup.FailedDelivery, Errors: actor.ErrorNames(err)}
	if e, ok := errors.AsType[*actor.HandlerError](err); ok {
		f.Kind, f.Node, f.Message = sup.FailedHandler, sup.NodeName(e.Node), e.Text
	} else if e, ok := errors.AsType[*actor.PanicError](err); ok {
		f.Kind, f.Message = sup.FailedPanic, e.Value
	} else if e, ok := errors.AsType[*actor.MessageError](err); ok {
		f.Kind, f.Node, f.Message = sup.FailedRequest, sup.NodeName(e.Node), e.Err.Error()
		if e.Answer {
			f.Kind = sup.FailedReply
		}
	}
	f.Message = fsm.KeptText(f.Message) // it may be stored under an idempotency key
	return f
}

// messageProblem converts an actor error to an API problem.
func messageProblem(k sup.Key, typ string, err error, timeout time.Duration) *sup.Problem {
	p := &sup.Problem{Code: sup.CodeCallFailed, Supervisor: k.Supervisor, Child: k.Child, Detail: err.Error()}
	var known *sup.Problem
	var wrong *actor.MessageError
	var panicked *actor.PanicError
	var failed *actor.HandlerError
	switch {
	case errors.As(err, &failed): // first, because a handler's error may wrap any of the others
		p.Detail = fmt.Sprintf("%s on node %s failed to handle %s: %s", k, failed.Node, typ, failed.Text)
	case errors.As(err, &panicked):
		p.Detail = fmt.Sprintf("child %s panicked while handling %s: %s; its last_exit has the stack", k, typ, panicked.Value)
	case errors.As(err, &wrong) && !wrong.Answer:
		return invalidMessage(k, wrong)
	case errors.As(err, &wrong):
	case errors.Is(err, actor.ErrTimeout), errors.Is(err, context.DeadlineExceeded):
		p.Code, p.Detail = sup.CodeCallTimeout, fmt.Sprintf("child %s did not answer %s within %s; it may still handle the call", k, typ, timeout)
		if errors.Is(err, actor.ErrTimeout) && err.Error() != actor.ErrTimeout.Error() {
			p.Detail = fmt.Sprintf("child %s did not answer %s within %s: %s", k, typ, timeout, strings.TrimPrefix(err.Error(), actor.ErrTimeout.Error()+": "))
		}
	case errors.Is(err, actor.ErrOutcomeUnknown):
		p.Code, p.Detail = sup.CodeOutcomeUnknown, fmt.Sprintf("child %s stopped or lost its node while handling %s (%s); the message is not retried", k, typ, err)
	case errors.Is(err, actor.ErrClosed): // a client may try another node
		return sup.ShuttingDown("")
	case errors.As(err, &known):
		return known
	case errors.Is(err, actor.ErrBusy):
		p.Code, p.Bound, p.Detail = sup.CodeBusy, actor.DefaultMailbox, fmt.Sprintf("too many messages are queued for child %s; try again in a moment", k)
	case errors.Is(err, actor.ErrGone):
		p.Detail = fmt.Sprintf("child %s is not running, so nothing was queued (%s)", k, err)
	}
	return p
}

// invalidMessage reports a message whose type or value the child does not accept.
func invalidMessage(k sup.Key, e *actor.MessageError) *sup.Problem {
	at := "value"
	if errors.Is(e, actor.ErrUnhandled) {
		at = "type"
	}
	text := fmt.Sprintf("%q to child %s on node %s: %s", e.Type, k, e.Node, e.Err)
	return &sup.Problem{Code: sup.CodeInvalidSpec, Supervisor: k.Supervisor, Child: k.Child,
		Detail: at + ": " + text, Errors: []sup.FieldError{{Location: at, Message: text}}}
}

// newCourier creates the message transport. useBehaviors connects it to the actors and the port.
func (n *Node) newCourier() {
	n.locator = locator.New(adapter{n}, n.peers.Book, &n.events, n.life)
	n.courier = courier.New(courier.Config{
		Node: n.cfg.Name, Port: n.port, Directory: n.locator,
		Logger: n.log.Named("messages"),
	})
}

// dropLost closes the message streams to a failed node.
func (s *server) dropLost(e sup.Event) {
	if e.Type == sup.EventNodeFailureDetected {
		s.node.courier.Drop(e.Node)
	}
}

// methodDelivered records the outcome of a delivery at the leader: fsm.Delivered → deliveredReply.
const methodDelivered = "delivered"

// deliveredReply holds the recorded outcome, if any.
type deliveredReply struct {
	Outcome *Outcome `cbor:"1,keyasint,omitempty"`
}

func (s *server) handleDelivered(ctx context.Context, d fsm.Delivered) (r deliveredReply, err error) {
	lead := s.election.Leadership()
	if lead == nil {
		return r, s.node.router.NotLeader()
	}
	if _, err := lead.Driver.Ask(ctx, fsm.Command{Delivered: &d}); err != nil {
		return r, err
	}
	s.replica.FSM.View(func(state *fsm.State) { r.Outcome, _, _ = state.Outcome(d.Request) })
	return r, nil
}

// Place is the location of a child, as returned for QueryPlace.
type Place struct {
	Status      sup.Status   `json:"status"`
	Reason      string       `json:"reason,omitempty"`      // why the child is pending
	Node        sup.NodeName `json:"node,omitempty"`        // set while running
	Addr        string       `json:"addr,omitempty"`        // RPC address of Node
	Incarnation uint64       `json:"incarnation,omitempty"` // set while running
	// Assigned is the incarnation that is starting or stopping on Node.
	Assigned uint64 `json:"assigned,omitempty" since:"3"`
	// OnDemand means that a message activates the child if it is passive.
	OnDemand bool `json:"on_demand,omitempty" since:"3"`
	// Failure is the cause of the last exit, if it was a failure and the child is not running.
	Failure string `json:"failure,omitempty" output:"mask" since:"4"`
}

// String returns the status, with the reason if the child is pending or has failed.
func (p Place) String() string { return locator.Place(p).String() }
