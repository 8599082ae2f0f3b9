// Package msgrelay adapts typed messages to a node's CallChild and CastChild, so that they behave the
// same for a client and for a node that sends with an idempotency key.
package msgrelay

import (
	"context"
	"errors"
	"time"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/supervisor"
)

const (
	// maxTimeout is the longest call that the HTTP API allows.
	maxTimeout = 10 * time.Minute
	// maxMargin is the most time that is reserved for the answer to travel back.
	maxMargin = 100 * time.Millisecond
)

// Timeout returns the timeout for relaying a call made with ctx. It ends slightly before ctx, so that the
// caller learns why there was no reply.
func Timeout(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return maxTimeout
	}
	left := time.Until(deadline)
	return min(max(left-min(left/10, maxMargin), time.Millisecond), maxTimeout)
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

// Error converts a failed request to the error that a direct send would return. from names the sender.
func Error(from string, k actor.Key, typ string, err error) error {
	p, ok := errors.AsType[*supervisor.Problem](err)
	switch {
	case err == nil, errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err
	case !ok:
		return matching(err, actor.ErrNoNode)
	case p.Code == supervisor.CodePayloadTooLarge:
		return &actor.MessageError{Node: from, Key: k, Type: typ, Err: err}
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
