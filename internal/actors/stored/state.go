// Package stored defines how the state of an actor is encoded in its checkpoint.
package stored

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

// The optional methods of a state type. See actor.VersionedState and its neighbors.
type (
	versioned interface{ StateVersion() int }
	migrator  interface {
		MigrateState(from int, old json.RawMessage) error
	}
	dropper interface{ DroppedKeys() []string }
)

// envelope is the checkpoint of a state type that declares a version.
type envelope struct {
	Version int             `json:"$version"`
	State   json.RawMessage `json:"$state"`
}

// declared returns the optional method of the type of state, wherever its receiver is.
func declared[T any](state any) (T, bool) {
	v := reflect.ValueOf(state)
	for (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface) && !v.IsNil() {
		v = v.Elem()
	}
	if !v.IsValid() || v.Kind() == reflect.Pointer {
		var none T
		return none, false
	}
	if v.CanAddr() {
		return reflect.TypeAssert[T](v.Addr())
	}
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	return reflect.TypeAssert[T](p)
}

func versionOf(state any) int {
	if v, ok := declared[versioned](state); ok {
		return v.StateVersion()
	}
	return 0
}

// VersionOfType returns the version that values of type t declare.
func VersionOfType(t reflect.Type) int {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return versionOf(reflect.New(t).Interface())
}

// Wrap returns the checkpoint for state, whose JSON is encoded.
func Wrap(state any, encoded []byte) []byte {
	if version := versionOf(state); version != 0 {
		return fmt.Appendf(nil, `{"$version":%d,"$state":%s}`, version, encoded)
	}
	return encoded
}

// Unwrap returns the JSON of the state in a checkpoint, and its version.
func Unwrap(checkpoint []byte) (encoded []byte, version int) {
	var e envelope
	if !bytes.Contains(checkpoint, []byte(`"$version"`)) || json.Unmarshal(checkpoint, &e) != nil || e.State == nil {
		return checkpoint, 0
	}
	return e.State, e.Version
}

// Decode decodes a checkpoint into the value that state points to. It fails if saving that value
// again would lose data.
func Decode(checkpoint []byte, state any) error {
	encoded, saved := Unwrap(checkpoint)
	return DecodeVersion(encoded, saved, state)
}

// DecodeVersion is like Decode for the results of Unwrap.
func DecodeVersion(encoded []byte, saved int, state any) error {
	v := reflect.ValueOf(state)
	if v.Kind() != reflect.Pointer || v.IsNil() {
		return &json.InvalidUnmarshalError{Type: reflect.TypeOf(state)}
	}
	if v = v.Elem(); v.Kind() == reflect.Pointer && v.IsNil() && string(encoded) != "null" {
		v.Set(reflect.New(v.Type().Elem())) // so that its methods can be called
	}
	if err := CheckMethods(state); err != nil {
		return err
	}
	known := versionOf(state)
	if saved > known {
		return fmt.Errorf("it has state version %d, and this program reads up to version %d", saved, known)
	}
	if m, ok := declared[migrator](state); ok && saved < known {
		if err := m.MigrateState(saved, encoded); err != nil {
			return fmt.Errorf("migrate state version %d to %d: %w", saved, known, err)
		}
		return nil
	}
	clearMerged(v, encoded, false)
	if err := json.Unmarshal(encoded, state); err != nil {
		return err
	}
	var dropped []string
	if d, ok := declared[dropper](state); ok {
		dropped = d.DroppedKeys()
	}
	if unknown := unreadKeys(encoded, state, dropped); len(unknown) > 0 {
		return fmt.Errorf("no field matches %s (if that is intended, list such keys in a DroppedKeys method)", strings.Join(unknown, ", "))
	}
	return nil
}
