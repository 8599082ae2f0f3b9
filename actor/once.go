package actor

import (
	"context"
	"errors"
	"fmt"

	"github.com/supnode/supnode/internal/actors/wire"
)

// sendsOnce reports whether a message must go through Options.SendOnce.
func (s *System) sendsOnce(from sender) bool {
	return from.keyed != nil && from.keyed.Key != "" && s.o.SendOnce != nil
}

// sendOnce sends a message under the sender's idempotency key.
func (s *System) sendOnce(ctx context.Context, sl *slot, inc Incarnation, from sender, m Message) ([]byte, error) {
	value, err := m.Append([]byte{})
	if err != nil {
		return nil, s.notSent(sl, m, err)
	}
	in := Incoming{Type: m.def.name, Wire: value, Incarnation: inc, Chain: from.handler.chain().hops(), Trace: m.Trace()}
	return s.o.SendOnce(ctx, from.keyed.Key, sl.key, in, !m.def.call)
}

func callOnce[R any](ctx context.Context, sl *slot, inc Incarnation, from sender, m Message) (r R, err error) {
	s := sl.sys
	if _, bounded := ctx.Deadline(); !bounded && s.o.CallTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = s.pauses.WithTimeout(ctx, s.o.CallTimeout)
		defer cancel()
	}
	reply, err := s.sendOnce(ctx, sl, inc, from, m)
	switch {
	case errors.As(err, new(*HandlerError)):
		return r, err // it may wrap a context error of its own
	case err != nil:
		return r, ended(err)
	}
	if err := wire.Read(reply, &r); err != nil {
		return r, &MessageError{
			Node: s.o.Node, Key: sl.key, Type: m.def.name, Answer: true,
			Err: fmt.Errorf("cannot decode the reply: %w", err),
		}
	}
	s.bindReply(m, &r)
	return r, nil
}
