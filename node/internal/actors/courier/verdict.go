package courier

import (
	"errors"
	"fmt"
	"strings"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/rpc"
	sup "github.com/supnode/supnode/supervisor"
)

// maxStack limits the panic stack sent to a caller, in bytes.
const maxStack = 16 << 10

// answered converts the result of a call to an answer.
func answered(id uint64, v value, err error) answer {
	if err == nil && v.size() <= MaxValue {
		return answer{id: id, value: v}
	}
	a := answer{id: id, cause: actor.CauseOf(err)}
	var failed *actor.HandlerError
	var panicked *actor.PanicError
	var wrong *actor.MessageError
	switch {
	case err == nil:
		a.verdict, a.text = rpc.VerdictAnswer, tooLong(v.size())
	case errors.As(err, &failed): // first, as it may wrap any other
		a.verdict, a.text, a.stack = rpc.VerdictFailed, failed.Text, strings.Join(actor.ErrorNames(failed.Err), " ")
	case actor.Undelivered(err), errors.Is(err, actor.ErrGone):
		a.verdict = rpc.VerdictUndelivered
	case errors.As(err, &panicked):
		a.verdict, a.text, a.stack = rpc.VerdictPanic, panicked.Value, panicked.Stack[:min(len(panicked.Stack), maxStack)]
	case errors.As(err, &wrong):
		a.verdict, a.text = rpc.VerdictMessage, wrong.Err.Error()
		if wrong.Answer {
			a.verdict = rpc.VerdictAnswer
		}
	case errors.Is(err, actor.ErrStale):
		a.verdict = rpc.VerdictStale
	case errors.Is(err, actor.ErrDeadlock):
		a.verdict = rpc.VerdictDeadlock
	case errors.Is(err, actor.ErrBusy): // also dropped for a newer message
		a.verdict = rpc.VerdictBusy
	case errors.Is(err, actor.ErrTimeout):
		a.verdict = rpc.VerdictTimeout
	case errors.Is(err, actor.ErrClosed):
		a.verdict = rpc.VerdictClosed
	default:
		a.verdict = rpc.VerdictUnknown
	}
	return a
}

func tooLong(n int) string {
	return fmt.Sprintf("encoded value is %d bytes; the limit between nodes is %d", n, MaxValue)
}

// err converts an answer to the caller's error, or nil for a reply.
func (a *answer) err(node sup.NodeName, k actor.Key, typ string) error {
	wrong := func(answer bool) error {
		e := &actor.MessageError{Node: string(node), Key: k, Type: typ, Answer: answer, Err: errors.New(a.text)}
		if actor.Cause(a.cause) == actor.ErrUnhandled {
			e.Err = unhandled{a.text}
		}
		return e
	}
	switch a.verdict {
	case rpc.VerdictReply:
		return nil
	case rpc.VerdictBusy:
		return actor.ErrBusy
	case rpc.VerdictDeadlock:
		return actor.ErrDeadlock
	case rpc.VerdictMessage:
		return wrong(false)
	case rpc.VerdictAnswer:
		return wrong(true)
	case rpc.VerdictClosed:
		return actor.ErrClosed
	case rpc.VerdictStale:
		return actor.ErrStale
	case rpc.VerdictTimeout:
		return actor.ErrTimeout
	case rpc.VerdictFailed:
		cause := actor.ErrorFromNames(strings.Fields(a.stack))
		return &actor.HandlerError{Node: string(node), Key: k, Type: typ, Text: a.text, Err: cause}
	case rpc.VerdictPanic:
		return &actor.PanicError{Key: k, Type: typ, Value: a.text, Stack: a.stack}
	case rpc.VerdictUnknown:
		return fmt.Errorf("%w (reported by node %s)", actor.ErrOutcomeUnknown, node)
	}
	return fmt.Errorf("%w: node %s returned unknown verdict %d", actor.ErrOutcomeUnknown, node, a.verdict)
}

// unhandled is actor.ErrUnhandled with the peer's message.
type unhandled struct{ text string }

func (e unhandled) Error() string { return e.text }
func (e unhandled) Unwrap() error { return actor.ErrUnhandled }
