package wire

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"time"

	"github.com/supnode/supnode/internal/actors/ref"
)

// Every encoded value starts with a tag.
const (
	tagNil byte = iota
	tagFalse
	tagTrue
	tagInt    // zigzag varint
	tagUint   // varint
	tagFloat  // eight bytes, little-endian
	tagText   // length, bytes
	tagBytes  // length, bytes
	tagList   // count, values
	tagMap    // count, keys and values in turn
	tagStruct // name length, name and value of each nonzero field, then a zero
	tagSome   // non-nil pointer to a nilable value, which follows
	tagHeld   // interface: descriptor length, type descriptor, value
	tagJSON   // length, JSON
	tagTime   // length, bytes of time.Time
	tagRef    // supervisor, child, incarnation
)

// MaxDepth is the maximum nesting depth of a value.
const MaxDepth = 10_000

// Append appends the encoding of v, which must have the codec's type, to b.
func (c Codec) Append(b []byte, v any) ([]byte, error) {
	if c.form == asHeld {
		return c.appendHeld(b, v)
	}
	return c.append(b, reflect.ValueOf(v), 0)
}

// appendHeld is separate so that v does not escape to the heap in Append.
func (c Codec) appendHeld(b []byte, v any) ([]byte, error) {
	return c.append(b, reflect.ValueOf(&v).Elem(), 0)
}

// AppendAny appends the encoding of a value of any type to b.
func AppendAny(b []byte, v any) ([]byte, error) {
	if v == nil {
		return append(b, tagNil), nil
	}
	p := planOf(reflect.TypeOf(v))
	if p.held != "" {
		b = appendText(append(b, tagHeld), p.held)
	}
	return p.append(b, reflect.ValueOf(v), 0)
}

func (p *plan) append(b []byte, v reflect.Value, depth int) ([]byte, error) {
	if depth > MaxDepth {
		return b, fmt.Errorf("value is cyclic or nested deeper than %d levels", MaxDepth)
	}
	if p.nilable && v.IsZero() {
		return append(b, tagNil), nil
	}
	var err error
	switch p.form {
	case asBool:
		if v.Bool() {
			return append(b, tagTrue), nil
		}
		return append(b, tagFalse), nil
	case asInt:
		return binary.AppendVarint(append(b, tagInt), v.Int()), nil
	case asUint:
		return binary.AppendUvarint(append(b, tagUint), v.Uint()), nil
	case asFloat:
		return binary.LittleEndian.AppendUint64(append(b, tagFloat), math.Float64bits(v.Float())), nil
	case asText:
		return appendText(append(b, tagText), v.String()), nil
	case asBytes:
		tag := tagBytes
		if p.t == rawType {
			tag = tagJSON
		}
		b = binary.AppendUvarint(append(b, tag), uint64(v.Len()))
		if v.Kind() == reflect.Slice {
			return append(b, v.Bytes()...), nil
		}
		for i := range v.Len() {
			b = append(b, byte(v.Index(i).Uint()))
		}
		return b, nil
	case asList:
		b = binary.AppendUvarint(append(b, tagList), uint64(v.Len()))
		for i := range v.Len() {
			if b, err = p.elem.append(b, v.Index(i), depth+1); err != nil {
				return b, within(fmt.Sprintf("[%d]", i), err)
			}
		}
		return b, nil
	case asMap:
		b = binary.AppendUvarint(append(b, tagMap), uint64(v.Len()))
		for at := v.MapRange(); at.Next(); {
			if b, err = p.key.append(b, at.Key(), depth+1); err == nil {
				b, err = p.elem.append(b, at.Value(), depth+1)
			}
			if err != nil {
				return b, within(fmt.Sprintf("[%.40v]", at.Key()), err)
			}
		}
		return b, nil
	case asStruct:
		out, err := p.appendFields(append(b, tagStruct), v, depth)
		if err != nil && p.binary != nil && v.CanInterface() && errors.As(err, new(unsupportedError)) {
			return p.binary.append(b, v)
		}
		return out, err
	case asPointer:
		if p.elem.nilable {
			b = append(b, tagSome)
		}
		return p.elem.append(b, v.Elem(), depth+1)
	case asHeld:
		held := planOf(v.Elem().Type())
		if held.held == "" {
			return b, unsupportedError{
				fmt.Sprintf("is a %s stored in an interface; use the concrete type so that the receiver can decode it",
					held.t),
			}
		}
		return held.append(appendText(append(b, tagHeld), held.held), v.Elem(), depth+1)
	case asJSON:
		at := reflect.New(p.t) // the methods may have pointer receivers
		at.Elem().Set(v)
		raw, err := json.Marshal(at.Interface())
		return append(binary.AppendUvarint(append(b, tagJSON), uint64(len(raw))), raw...), err
	case asTime:
		raw, err := v.Interface().(time.Time).MarshalBinary()
		return append(binary.AppendUvarint(append(b, tagTime), uint64(len(raw))), raw...), err
	case asRef:
		r := v.Interface().(ref.Ref)
		b = appendText(appendText(append(b, tagRef), r.Key().Supervisor), r.Key().Child)
		if r.Starts() {
			return binary.AppendUvarint(b, orStart), nil
		}
		return binary.AppendUvarint(b, uint64(r.Incarnation())), nil
	}
	return b, unsupportedError{fmt.Sprintf("is a %s, which cannot be sent to another node", p.t)}
}

func (p *plan) appendFields(b []byte, v reflect.Value, depth int) ([]byte, error) {
	for i := range p.fields {
		f := &p.fields[i]
		in := v.Field(f.index)
		if in.IsZero() {
			continue
		}
		if f.plan == nil {
			return b, within(f.name, unsupportedError{"is set but not exported; export it or implement a marshaler"})
		}
		var err error
		if b, err = f.plan.append(appendText(b, f.name), in, depth+1); err != nil {
			return b, within(f.name, err)
		}
	}
	return append(b, 0), nil
}

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// unsupportedError explains why a value cannot be encoded. why follows the value's path.
type unsupportedError struct{ why string }

func (r unsupportedError) Error() string { return "the value " + r.why }

// pathError locates an error within a value.
type pathError struct {
	at  string
	err error
}

func (p *pathError) Error() string {
	if r, ok := p.err.(unsupportedError); ok {
		return p.at + " " + r.why
	}
	return p.at + ": " + p.err.Error()
}

func (p *pathError) Unwrap() error { return p.err }

// maxPath limits the length of a path in an error.
const maxPath = 200

func within(at string, err error) error {
	var p *pathError
	if !errors.As(err, &p) {
		return &pathError{at, err}
	}
	if len(p.at) < maxPath {
		if p.at[0] != '[' {
			at += "."
		}
		p.at = at + p.at
	}
	return p
}
