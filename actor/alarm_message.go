package actor

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"github.com/supnode/supnode/internal/actors/alarm"
	"github.com/supnode/supnode/internal/actors/stored"
	"github.com/supnode/supnode/internal/actors/wire"
)

// pack encodes the message of an alarm so that a later program can read it.
func pack(m Message) (packed alarm.Message, err error) {
	mustDefine(m.def)
	if m.def.call {
		return packed, fmt.Errorf("only a cast can be stored, but %q is a call", m.def.name)
	}
	if err := stored.CheckMethods(m.Value); err != nil {
		return packed, err
	}
	if packed.Value, err = m.Append([]byte{}); err != nil {
		return packed, err
	}
	packed.Type, packed.Version = m.def.name, new(stored.VersionOfType(m.def.value))
	if exact, err := json.Marshal(m.Value); err == nil && !convertsTo(packed.Value, m.def.value, exact) {
		packed.JSON = exact
	}
	return packed, nil
}

// convertsTo reports whether wire.JSON turns a value of type t into an equivalent of its JSON encoding.
// It does not for an embedded struct, for example.
func convertsTo(value []byte, t reflect.Type, exact []byte) (ok bool) {
	defer func() { _ = recover() }() // the conversion may surprise an UnmarshalJSON method
	into := reflect.New(t).Interface()
	converted, err := wire.JSON(value)
	if err != nil || json.Unmarshal(converted, into) != nil {
		return false
	}
	again, _ := json.Marshal(into)
	return bytes.Equal(again, exact)
}

// unpack decodes a stored message for c's behavior.
func (c *cell) unpack(packed alarm.Message) (m Message, err error) {
	if m.def, err = c.handles(packed.Type, false); err == nil {
		m.Value, err = m.def.unpack(packed)
	}
	if err != nil {
		return m, c.messageError(packed.Type, err)
	}
	return c.slot.sys.bound(m, true), nil
}

// unpack decodes a stored value. If its type has changed, the rules for checkpoints apply.
func (d *definition) unpack(packed alarm.Message) (v any, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = errors.New("panic while decoding the value: " + clipped(fmt.Sprint(p)))
		}
	}()
	if d.value == nil {
		return d.read(packed.Value)
	}
	if packed.Version == nil || *packed.Version == stored.VersionOfType(d.value) {
		if v, err = d.read(packed.Value); err == nil {
			return v, nil
		}
	}
	encoded, version := packed.JSON, 0
	if packed.Version != nil {
		version = *packed.Version
	}
	if encoded == nil {
		if encoded, err = wire.JSON(packed.Value); err != nil {
			return nil, err
		}
	}
	into := reflect.New(d.value)
	err = stored.DecodeVersion(encoded, version, into.Interface())
	return into.Elem().Interface(), err
}
