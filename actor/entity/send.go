package entity

import (
	"context"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/internal/actors/alarm"
)

// sendToSelf is the call that carries the message of Send.
var sendToSelf = actor.DefineCall[alarm.Message, struct{}]("entity.send")

// Send sends the cast m to an entity as a durable message, from outside any transaction. It returns once the message is
// committed, without waiting for its handler, and has the errors of a call. It refuses a type for which the entity has
// no handler. A repeat after an unknown outcome can send the message twice.
func Send(ctx context.Context, to actor.Ref, m actor.Message) error {
	value, err := m.Append([]byte{})
	if err != nil {
		return &actor.MessageError{Key: to.Key(), Type: m.Type(), Err: err}
	}
	_, err = sendToSelf.Call(ctx, to, alarm.Message{Type: m.Type(), Value: value})
	return err
}

func queueForSelf(c *actor.Context, g group, packed alarm.Message) error {
	return g.Run(sendToSelf.Name(), func() ([]byte, any, error) {
		m, err := g.Unpack(packed)
		if err == nil {
			g.Change(c, actor.Send(c.Self().OrStart(), m))
		}
		return g.State(), nil, err
	})
}
