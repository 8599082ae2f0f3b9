package entity

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/supnode/supnode/actor"
	"github.com/supnode/supnode/actor/internal/txn"
	"github.com/supnode/supnode/internal/actors/stored"
)

// A codec converts between the state of a kind and its checkpoint. It encodes a nil map like an empty one, so that
// equal checkpoints tell that a handler has changed nothing, or has left the zero state.
type codec struct {
	typ     reflect.Type
	hasMaps bool
	zero    []byte
}

func newCodec(t reflect.Type) (codec, error) {
	c := codec{typ: t, hasMaps: stored.HoldsMaps(t)}
	if t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface {
		return c, fmt.Errorf("%s would begin as nil; use the type of the value", t)
	}
	zero := reflect.New(t).Interface()
	if err := stored.CheckMethods(zero); err != nil {
		return c, err
	}
	if err := stored.CheckFields(t); err != nil {
		return c, err
	}
	stored.AllocateMaps(zero)
	var err error
	c.zero, err = marshal(zero)
	return c, err
}

// open restores the state of an incarnation, and returns its group.
func (c codec) open(ctx *actor.Context) (_ group, err error) {
	state, checkpoint := reflect.New(c.typ).Interface(), c.zero
	if ctx.Restored(state) {
		if checkpoint, err = c.encode(state, c.zero); err != nil {
			return nil, err
		}
	}
	return txn.Open(ctx, checkpoint, c.zero).(group), nil
}

// transact runs a handler on a copy of the state, which it decodes into the value that state points to.
func (c codec) transact(tx *handle, messageType string, state any, h func() (reply any, err error)) error {
	g := tx.group
	defer func() { *tx = handle{} }()
	return g.Run(messageType, func() ([]byte, any, error) {
		if err := c.decode(g.State(), state); err != nil {
			return nil, nil, err
		}
		g.Bind(state)
		reply, err := h()
		if err != nil {
			return nil, nil, err
		}
		checkpoint, err := c.encode(state, g.State())
		return checkpoint, reply, err
	})
}

// decode decodes the result of encode into a zero value.
func (c codec) decode(checkpoint []byte, state any) error {
	if !bytes.Equal(checkpoint, c.zero) {
		encoded, _ := stored.Unwrap(checkpoint)
		if err := json.Unmarshal(encoded, state); err != nil {
			return fmt.Errorf("cannot decode the state: %w", err)
		}
	}
	if c.hasMaps {
		stored.AllocateMaps(state)
	}
	return nil
}

// encode returns the checkpoint of a state that was decoded from before.
func (c codec) encode(state any, before []byte) ([]byte, error) {
	checkpoint, err := marshal(state)
	if err != nil {
		return nil, err
	}
	if len(checkpoint) > actor.MaxCheckpoint { // the group refuses it if it has changed
		return checkpoint, nil
	}
	if err := stored.Verify(checkpoint, state, stored.Defaults{}); err != nil {
		return nil, fmt.Errorf("cannot save %s, because it could not be restored: %w", c.typ, err)
	}
	if !c.hasMaps || bytes.Equal(checkpoint, before) {
		return checkpoint, nil
	}
	own := reflect.New(c.typ).Interface() // the handler's value may share memory with its program
	if err := c.decode(checkpoint, own); err != nil {
		return nil, err
	}
	return marshal(own)
}

func marshal(state any) ([]byte, error) {
	encoded, err := json.Marshal(state)
	if err != nil {
		return nil, fmt.Errorf("cannot encode the state as JSON: %w", err)
	}
	return stored.Wrap(state, encoded), nil
}
