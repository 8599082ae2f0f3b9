package wire

import (
	"encoding/json"
	"errors"
	"reflect"
	"time"
)

// letters maps the types allowed in an interface to their descriptors. Slices, maps and pointers
// add the prefixes '[', '{' and '*'.
var letters = map[reflect.Type]byte{
	reflect.TypeFor[bool](): 'b', reflect.TypeFor[string](): 's', reflect.TypeFor[float32](): 'f', reflect.TypeFor[float64](): 'F',
	reflect.TypeFor[int](): 'i', reflect.TypeFor[int8](): '1', reflect.TypeFor[int16](): '2',
	reflect.TypeFor[int32](): '4', reflect.TypeFor[int64](): '8',
	reflect.TypeFor[uint](): 'u', reflect.TypeFor[uint8](): '3', reflect.TypeFor[uint16](): '5',
	reflect.TypeFor[uint32](): '6', reflect.TypeFor[uint64](): '9',
	reflect.TypeFor[any](): '?', reflect.TypeFor[struct{}](): '0', timeType: 'T', reflect.TypeFor[time.Duration](): 'D', refType: 'R',
	reflect.TypeFor[json.RawMessage](): 'J', reflect.TypeFor[json.Number](): 'N',
}

var types = func() map[byte]reflect.Type {
	m := map[byte]reflect.Type{}
	for t, c := range letters {
		m[c] = t
	}
	return m
}()

// maxHeld is the maximum length of a type descriptor.
const maxHeld = 16

// describe returns the descriptor of t, or "" if t cannot be sent in an interface.
func describe(t reflect.Type) string {
	if c, ok := letters[t]; ok {
		return string(c)
	}
	if t.Name() != "" {
		return ""
	}
	var s, elem string
	switch t.Kind() {
	case reflect.Slice:
		s = "["
	case reflect.Pointer:
		s = "*"
	case reflect.Map:
		if s = describe(t.Key()); s == "" {
			return ""
		}
		s = "{" + s
	default:
		return ""
	}
	if elem = describe(t.Elem()); elem == "" || len(s)+len(elem) > maxHeld {
		return ""
	}
	return s + elem
}

var errHeld = errors.New("unknown type in an interface value")

// described parses a type descriptor and returns the remaining bytes.
func described(s []byte) (t reflect.Type, rest []byte, err error) {
	if len(s) == 0 || len(s) > maxHeld {
		return nil, nil, errHeld
	}
	c, s := s[0], s[1:]
	if t := types[c]; t != nil {
		return t, s, nil
	}
	var key reflect.Type
	if c == '{' {
		if key, s, err = described(s); err != nil {
			return nil, nil, err
		}
	}
	elem, s, err := described(s)
	switch {
	case err != nil:
		return nil, nil, err
	case c == '[':
		return reflect.SliceOf(elem), s, nil
	case c == '*':
		return reflect.PointerTo(elem), s, nil
	case c == '{' && key.Comparable():
		return reflect.MapOf(key, elem), s, nil
	}
	return nil, nil, errHeld
}
