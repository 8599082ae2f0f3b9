package actor

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// MaxCheckpoint is the maximum size of a checkpoint, in bytes of JSON.
const MaxCheckpoint = 64 << 10

// ErrNotKept is returned by Checkpoint in a System that has no checkpoint store.
var ErrNotKept = errors.New("checkpoints are not supported outside a node")

// Checkpoint saves state as JSON for the next incarnation of this child, on any node; see
// [Context.Restored]. It returns nil once the cluster has committed it. It keeps working during a
// graceful stop, even after c is canceled, until the shutdown timeout.
//
// Only exported fields are saved, and a nonzero struct that has none is rejected. ErrStale means
// that this incarnation was killed or replaced. After other cluster errors, the checkpoint may or
// may not have been committed.
func (c *Context) Checkpoint(state any) error {
	s := c.cell.slot.sys
	b, err := json.Marshal(state)
	ctx := backgroundContext{c.cell, killed}
	switch {
	case err != nil:
		return fmt.Errorf("cannot encode the checkpoint as JSON: %w", err)
	case string(b) == "{}" && hasOnlyUnexportedState(reflect.ValueOf(state)):
		return fmt.Errorf("cannot checkpoint %T: it has only unexported fields; export them or implement json.Marshaler", state)
	case len(b) > MaxCheckpoint:
		return fmt.Errorf("the checkpoint has %d bytes and the limit is %d; keep large state in an external store", len(b), MaxCheckpoint)
	case s.o.Keep == nil:
		return ErrNotKept
	case ctx.Err() != nil:
		return ErrStale
	}
	err = s.o.Keep(ctx, c.cell.slot.key, c.cell.inc, s.kept.Add(1), b)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("checkpoint: %w: %w", ErrOutcomeUnknown, err)
	}
	return err
}

func hasOnlyUnexportedState(v reflect.Value) bool {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if v.Kind() != reflect.Struct || v.IsZero() {
		return false
	}
	t := v.Type()
	if v.CanAddr() { // encoding/json uses pointer methods only in this case
		t = reflect.PointerTo(t)
	}
	return !t.Implements(reflect.TypeFor[json.Marshaler]()) && len(jsonFields(v.Type())) == 0
}

// Restored decodes the child's checkpoint into the value that state points to, and reports whether
// there was one. Call it in init, or in the function passed to [Func].
//
// It panics, failing the start, if the checkpoint cannot be decoded or none of its keys matches a
// field of the struct, so that an incompatible upgrade does not silently reset the state. If only
// some keys match, the others are logged. Implement json.Unmarshaler to migrate old checkpoints.
func (c *Context) Restored(state any) bool {
	c.cell.mu.Lock()
	var b []byte
	if c.cell.more != nil {
		b = c.cell.more.restored
	}
	c.cell.mu.Unlock()
	if b == nil {
		return false
	}
	if err := json.Unmarshal(b, state); err != nil {
		panic(fmt.Sprintf("actor: cannot decode the checkpoint of %s into %T: %v", c.cell.slot.key, state, err))
	}
	switch unknown, total := unknownKeys(b, reflect.TypeOf(state)); len(unknown) {
	case 0:
	case total:
		panic(fmt.Sprintf("actor: cannot decode the checkpoint of %s into %T: no field matches %s; add json tags for renamed fields, or delete the checkpoint",
			c.cell.slot.key, state, clipped(strings.Join(unknown, ", "))))
	default:
		c.Logger().Warn("ignoring unknown keys in checkpoint", "keys", clipped(strings.Join(unknown, ", ")))
	}
	return true
}

// unknownKeys returns the keys of a JSON object that decoding into t ignores, and the number of keys.
func unknownKeys(object []byte, t reflect.Type) (unknown []string, total int) {
	for ; t.Kind() == reflect.Pointer; t = t.Elem() {
		if t.Implements(reflect.TypeFor[json.Unmarshaler]()) || t.Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
			return nil, 0
		}
	}
	var keys map[string]json.RawMessage
	if t.Kind() != reflect.Struct || json.Unmarshal(object, &keys) != nil {
		return nil, 0
	}
	fields := jsonFields(t)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(keys)), func(key string) bool {
		return slices.ContainsFunc(fields, func(name string) bool { return strings.EqualFold(name, key) })
	}), len(keys)
}

// jsonFields returns the keys that encoding/json uses for struct t, which is embedded in outer.
func jsonFields(t reflect.Type, outer ...reflect.Type) (names []string) {
	if slices.Contains(outer, t) {
		return nil
	}
	for f := range t.Fields() {
		tag, inner := f.Tag.Get("json"), f.Type
		name, _, _ := strings.Cut(tag, ",")
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		switch embedded := f.Anonymous && inner.Kind() == reflect.Struct; {
		case tag == "-", !f.IsExported() && !embedded:
		case name != "":
			names = append(names, name)
		case embedded:
			names = append(names, jsonFields(inner, append(outer, t)...)...)
		default:
			names = append(names, f.Name)
		}
	}
	return names
}
