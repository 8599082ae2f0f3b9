package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/actors/msgrelay"
	"github.com/supnode/supnode/internal/actors/stored"
	"github.com/supnode/supnode/internal/api/backend"
	"github.com/supnode/supnode/internal/api/reqctx"
	"github.com/supnode/supnode/internal/host/pause"
	"github.com/supnode/supnode/internal/poll"
	"github.com/supnode/supnode/node/internal/actors/courier"
	"github.com/supnode/supnode/node/internal/actors/delivery"
	"github.com/supnode/supnode/node/internal/request"
	"github.com/supnode/supnode/rpc"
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
		return reply, n.withFailure(err)
	}
	send := func(ctx context.Context) (json.RawMessage, error) {
		reply, noEffect, err := n.call(ctx, k, in, timeout)
		if noEffect {
			err = delivery.NoEffect(err)
		}
		return reply, err
	}
	reply, err := n.deliveries.Once(ctx, delivery.NewMessage(k, in, false, timeout), key, send)
	return reply, n.withFailure(err)
}

// withFailure gives the cause if err only says that this node is shutting down.
func (n *Node) withFailure(err error) error {
	if hasCode(err, sup.CodeNoLeader) && n.life.Failure() != nil {
		return n.life.ClosingErr()
	}
	return err
}

// defaultOnceTimeout is the timeout of a typed call that has an idempotency key but no deadline.
const defaultOnceTimeout = actor.DefaultCallTimeout - pause.ReplyMargin

func (n *Node) call(
	ctx context.Context, k sup.Key, in actor.Incoming, timeout time.Duration,
) (reply json.RawMessage, noEffect bool, err error) {
	withTimeout := context.WithTimeout
	if timeout == actor.DefaultCallTimeout || timeout == defaultOnceTimeout {
		withTimeout = n.withDefaultTimeout
	}
	within, cancel := withTimeout(ctx, timeout)
	defer cancel()
	reply, err = n.courier.CallJSON(within, actor.RefTo(string(k.Supervisor), string(k.Child)).PinnedTo(in.Incarnation), in)
	if err != nil && ctx.Err() != nil {
		return nil, false, request.OutcomeUnknown(k,
			fmt.Sprintf("the call of %s was canceled before child %s answered: it may have been handled and is not retried",
				in.Type, k))
	}
	return reply, courier.HadNoEffect(err), messageError(k, in, err, timeout)
}

// CastChild queues a JSON-encoded message for an actor on any node. If key is set, all casts with
// this idempotency key queue one message. Errors are *supervisor.Problem or the context's error.
func (n *Node) CastChild(ctx context.Context, k sup.Key, in actor.Incoming, key string) error {
	if key == "" {
		return n.withFailure(n.cast(ctx, k, in))
	}
	send := func(ctx context.Context) (json.RawMessage, error) {
		if err := n.cast(ctx, k, in); err != nil {
			return nil, delivery.NoEffect(err)
		}
		return nil, nil
	}
	_, err := n.deliveries.Once(ctx, delivery.NewMessage(k, in, true, 0), key, send)
	return n.withFailure(err)
}

func (n *Node) cast(ctx context.Context, k sup.Key, in actor.Incoming) error {
	asking, cancel := n.withDefaultTimeout(ctx, request.LeaderTimeout(ctx))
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
		timeout := defaultOnceTimeout // on a local node, that sets no deadline
		if _, bounded := ctx.Deadline(); bounded {
			timeout = msgrelay.Timeout(ctx)
		}
		reply, err = n.CallChild(ctx, sup.KeyOf(to), in, timeout, key)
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
	case errors.As(err, &wrong) && !wrong.Answer && !isRefusedCommit(wrong):
		return invalidMessage(k, wrong)
	case errors.As(err, &wrong):
	case errors.Is(err, actor.ErrTimeout), errors.Is(err, context.DeadlineExceeded):
		p.Code, p.Detail = sup.CodeCallTimeout,
			fmt.Sprintf("child %s did not answer %s within %s; it may still handle the call", k, typ, timeout)
		if errors.Is(err, actor.ErrTimeout) && err.Error() != actor.ErrTimeout.Error() {
			p.Detail = fmt.Sprintf("child %s did not answer %s within %s: %s",
				k, typ, timeout, strings.TrimPrefix(err.Error(), actor.ErrTimeout.Error()+": "))
		}
	case errors.Is(err, actor.ErrOutcomeUnknown):
		p.Code, p.Detail = sup.CodeOutcomeUnknown,
			fmt.Sprintf("child %s stopped or lost its node while handling %s (%s); the message is not retried",
				k, typ, err)
	case errors.Is(err, actor.ErrClosed): // a client may try another node
		return sup.ShuttingDown("")
	case errors.As(err, &known):
		return known
	case errors.Is(err, actor.ErrBusy):
		p.Code, p.Bound, p.Detail = sup.CodeBusy, actor.DefaultMailbox,
			fmt.Sprintf("too many messages are queued for child %s; try again in a moment", k)
	case errors.Is(err, actor.ErrGone):
		p.Detail = fmt.Sprintf("child %s is not running, so nothing was queued (%s)", k, err)
	}
	return p
}

// isRefusedCommit reports whether the message was valid, but the cluster has refused its effects, as under a quota.
func isRefusedCommit(e *actor.MessageError) bool {
	return strings.HasPrefix(e.Err.Error(), stored.RefusedCommit)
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

// Once runs an operation at most once per idempotency key in the whole cluster, and returns the
// first result to every caller with that key. It is for changes that Do cannot express, such as
// TransferLeadership. request identifies the operation and its arguments; reusing a key with
// another request fails with idempotency_key_reused.
func (n adapter) Once(
	ctx context.Context, key string, request []byte, run func(context.Context) (json.RawMessage, error),
) (json.RawMessage, error) {
	if key == "" {
		return run(ctx)
	}
	unknown := &sup.Problem{Code: sup.CodeOutcomeUnknown, Detail: "the request may have taken effect; " +
		"retry with the same Idempotency-Key, and if this error persists, check the cluster's state"}
	var uncertain atomic.Pointer[sup.Problem]
	reply, err := n.deliveries.Once(ctx, delivery.Message{Value: request}, key, func(detached context.Context) (json.RawMessage, error) {
		reply, err := run(rpc.SameClient(reqctx.WithRequester(detached, reqctx.Requester(ctx)), ctx))
		if p, ok := errors.AsType[*sup.Problem](err); ok && p.MayCommit {
			uncertain.Store(p)
			return nil, unknown // no_leader would release the key, and a retry could run twice
		}
		return reply, err
	})
	if p := uncertain.Load(); p != nil {
		return nil, p
	}
	if p, ok := errors.AsType[*sup.Problem](err); ok && p.Code == sup.CodeOutcomeUnknown {
		return nil, unknown // the original detail refers to a message and a child
	}
	return reply, err
}

// GetOrStartChild implements [supervisor.Handle.GetOrStart].
func (n *Node) GetOrStartChild(ctx context.Context, k sup.Key, args []json.RawMessage) error {
	running := func(stale bool) bool {
		if len(args) > 0 {
			place, _, err := adapter{n}.ReadPlace(ctx, k, stale)
			if !errors.As(err, new(*sup.NotAnActorError)) {
				return err == nil && place.Status == sup.StatusRunning && !place.TakesArgs
			}
		}
		child, _, err := adapter{n}.Child(ctx, k, "", stale)
		return err == nil && child.Status == sup.StatusRunning
	}
	// Finding a running child writes nothing to the log, unless there is a key to record. The replica
	// tells whether asking the leader is worthwhile.
	if idempotencyKey(ctx) == "" && (n.server() == nil || running(true)) && running(false) {
		return nil
	}
	cmd := &fsm.Activate{Key: k, Create: true}
	for _, arg := range args {
		cmd.Args = append(cmd.Args, arg)
	}
	_, err := n.activate(ctx, cmd, idempotencyKey(ctx))
	return err
}

// activate starts a child, and waits if a sub-supervisor above it is restarting.
func (n *Node) activate(ctx context.Context, cmd *fsm.Activate, key string) (index uint64, err error) {
	index, err = n.submitActivation(ctx, cmd, key)
	_, nested := cmd.Key.Supervisor.Parent()
	// A stop may in turn be waiting for the caller, even if ctx does not show that.
	stopDeadline, bounded := ctx.Deadline()
	if !bounded {
		stopDeadline = time.Now().Add(actor.DefaultCallTimeout)
	}
	for retry := nested; retry && lacksSupervisor(err); {
		retry = false // unless a restart is seen, which another may follow
		err = poll.Until(ctx, func() (bool, error) {
			waits := n.subtreeMayReturn(ctx, cmd.Key, stopDeadline)
			retry = retry || waits
			return !waits, nil
		})
		if err != nil {
			return 0, err
		}
		index, err = n.submitActivation(ctx, cmd, "") // key has recorded the refusal
	}
	return index, err
}

// subtreeMayReturn reports whether the supervisor of k is restarting, or is stopping and may then restart.
// A stop counts only until stopDeadline.
func (n *Node) subtreeMayReturn(ctx context.Context, k sup.Key, stopDeadline time.Time) bool {
	a, err := n.read(ctx, backend.Query{Kind: backend.QuerySupervisor, Supervisor: k.Supervisor, Brief: true})
	if err == nil && a.Supervisor.Status == sup.StatusStopping {
		return !isCalledFrom(ctx, k.Supervisor) && time.Now().Before(stopDeadline)
	}
	a, err = n.read(ctx, backend.Query{Kind: backend.QueryPlace, Supervisor: k.Supervisor, Child: k.Child})
	return err == nil && a.Place.Status == sup.StatusRestarting
}

// isCalledFrom reports whether ctx belongs to an actor at any depth below a supervisor, whose stop waits for it.
func isCalledFrom(ctx context.Context, supervisor sup.Name) bool {
	caller := actor.From(ctx)
	return caller != nil && strings.HasPrefix(caller.Self().Key().Supervisor+"/", string(supervisor)+"/")
}

// lacksSupervisor reports whether a request failed because its supervisor is not running.
func lacksSupervisor(err error) bool {
	return errors.As(err, new(*sup.SupervisorStoppedError)) || errors.As(err, new(*sup.MaxRestartsExceededError)) ||
		errors.As(err, new(*sup.SupervisorNotFoundError))
}

// submitActivation retries while the child is stopping or its supervisor is starting.
func (n *Node) submitActivation(ctx context.Context, cmd *fsm.Activate, key string) (index uint64, err error) {
	err = n.activations.Do(ctx, func() error {
		outcome, err := n.do(ctx, fsm.Command{Activate: cmd}, key)
		index = outcome.Index
		return err
	})
	return index, err
}

// passivate implements actor.Options.Passivate. The incarnation makes the command idempotent, so
// it needs no stored key.
func (n *Node) passivate(ctx context.Context, k actor.Key, inc actor.Incarnation) error {
	return request.RetryBusy(ctx, func() error {
		_, err := n.submit(ctx, request.Envelope{Command: fsm.Command{
			Request:   &fsm.Request{},
			Passivate: &fsm.Passivate{Key: sup.KeyOf(k), Inc: sup.IncarnationOf(uint64(inc))},
		}})
		return err
	})
}
