package actor

import (
	"context"
	"errors"
	"fmt"
)

// NoAnswerError reports that a call got no reply or a cast was not queued. The sentinel errors of
// this package have this type, and errors.As also finds it in a [*PanicError] or [*MessageError].
// Check for [*HandlerError] first, because a handler may return the error of a call that it made.
type NoAnswerError struct {
	text string
	// Begun reports whether a handler may have run. If false, the message is safe to resend.
	Begun bool
}

func (e *NoAnswerError) Error() string { return e.text }

// Timeout reports whether e is ErrTimeout, like net.Error.
func (e *NoAnswerError) Timeout() bool { return error(e) == ErrTimeout }

// Is makes ErrTimeout match context.DeadlineExceeded.
func (e *NoAnswerError) Is(target error) bool {
	return target == context.DeadlineExceeded && e.Timeout()
}

func noAnswer(text string) error { return &NoAnswerError{text: text} }

// Errors returned by calls and casts. Test for them with errors.Is.
var (
	// ErrBusy means that the mailbox is full. The message was not queued.
	ErrBusy = noAnswer("the mailbox is full")
	// ErrGone means that the child does not exist or, for a cast, is not running.
	ErrGone = noAnswer("the child is not running")
	// ErrNotActor means that the child is a command or a supervisor.
	ErrNotActor = noAnswer("the child is not an actor and cannot receive messages")
	// ErrNoNode means that the child's node is unknown or unreachable. The message was not queued.
	ErrNoNode = noAnswer("the child's node is unreachable")
	// ErrStale means that the incarnation of a pinned ref is no longer running.
	ErrStale = noAnswer("this incarnation of the child has exited")
	// ErrDeadlock means that the callee is waiting for the caller, directly or indirectly.
	ErrDeadlock = noAnswer("deadlock: the callee is waiting for the caller")
	// ErrTimeout means that the deadline passed. It also matches context.DeadlineExceeded.
	ErrTimeout error = &NoAnswerError{"call timeout: no reply before the deadline", true}
	// ErrOutcomeUnknown means that the callee was killed or became unreachable during the call.
	ErrOutcomeUnknown error = &NoAnswerError{"outcome unknown: the child was killed or became unreachable during the call", true}
	// ErrUnhandled means that the behavior has no handler for the message type. Plain behaviors
	// should return it for unknown messages.
	ErrUnhandled = noAnswer("the behavior does not handle this message")
	// ErrUnbound means that an unbound ref was used outside an actor. See [System.Bind].
	ErrUnbound = noAnswer("the ref is not bound to a node")
	// ErrClosed means that the node has stopped or its lease has expired.
	ErrClosed = noAnswer("the node has stopped or its lease has expired")
	// ErrHere is returned by a Router when the child runs on the local node.
	ErrHere = errors.New("the child runs on the local node")
)

// cause maps wire codes to errors. The codes must never change.
var cause = [...]error{1: ErrBusy, 2: ErrGone, 3: ErrNotActor, 4: ErrNoNode,
	5: ErrStale, 6: ErrDeadlock, 7: ErrTimeout, 8: ErrOutcomeUnknown,
	9: ErrUnhandled, 10: ErrUnbound, 11: ErrClosed}

// CauseOf returns the wire code of the sentinel error of this package that err wraps, or 0.
func CauseOf(err error) uint8 {
	for i, e := range cause {
		if e != nil && errors.Is(err, e) {
			return uint8(i)
		}
	}
	return 0
}

// Cause is the inverse of CauseOf. It returns nil for an unknown code.
func Cause(n uint8) error {
	if int(n) < len(cause) {
		return cause[n]
	}
	return nil
}

// These errors mean that no handler saw the message, so it is safe to resend.
var (
	errEnded = errors.New("the incarnation has exited")
	// errElsewhere means that the message must go through the Router.
	errElsewhere   = errors.New("the child runs elsewhere")
	errUndelivered = errors.New("the incarnation exited before handling the message")
)

// isUnhandled reports whether the behavior itself lacks a handler, as opposed to an actor it
// called.
func isUnhandled(err error) bool {
	return err != nil && errors.Is(err, ErrUnhandled) && !errors.As(err, new(*MessageError)) && !errors.As(err, new(*HandlerError))
}

// text formats an error from application code, whose Error method may panic on a nil pointer.
func text(err error) string {
	if err == nil {
		return ""
	}
	if s := fmt.Sprint(err); s != "<nil>" {
		return s
	}
	return fmt.Sprintf("nil %T returned as a non-nil error", err)
}

// PanicError reports that a call made the actor panic. The actor exited with reason error.
type PanicError struct {
	Key   Key
	Type  string // message type
	Value string // panic value
	Stack string
}

func (e *PanicError) Error() string {
	return fmt.Sprintf("%s panicked while handling %s: %s", e.Key, e.Type, e.Value)
}

// As lets errors.As find a *NoAnswerError.
func (e *PanicError) As(target any) bool { return isNoAnswer(target, true) }

// isNoAnswer implements As for errors that are a kind of NoAnswerError.
func isNoAnswer(target any, begun bool) bool {
	to, ok := target.(**NoAnswerError)
	if ok {
		*to = &NoAnswerError{"the message was not answered", begun}
	}
	return ok
}

// HandlerError wraps an error returned by a call handler. The actor keeps running.
//
// On the child's node, Err is the handler's error itself. On other nodes it matches the errors of
// this package and those passed to [RegisterError], and is nil if the handler's error wraps none.
type HandlerError struct {
	Node string
	Key  Key
	Type string // message type
	Text string
	Err  error
}

func (e *HandlerError) Error() string { return e.Text }

// Unwrap returns Err.
func (e *HandlerError) Unwrap() error { return e.Err }

// remote returns e as a caller on another node sees it.
func (e *HandlerError) remote() error {
	remote := *e
	remote.Err = ErrorFromNames(ErrorNames(e.Err))
	return &remote
}

// MessageError reports that a message has no handler or could not be encoded or decoded. The actor
// keeps running.
type MessageError struct {
	Node string
	Key  Key
	Type string
	// Answer is true if the call was executed and only its reply could not be transferred.
	Answer bool
	Err    error
}

func (e *MessageError) Error() string {
	return fmt.Sprintf("message %q to %s on node %s: %s", e.Type, e.Key, e.Node, e.Err)
}

// Unwrap returns ErrUnhandled or the encoding error.
func (e *MessageError) Unwrap() error { return e.Err }

// As lets errors.As find a *NoAnswerError.
func (e *MessageError) As(target any) bool { return isNoAnswer(target, e.Answer) }
