package wire

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/supnode/supnode/internal/actors/ref"
)

// Read decodes b into the zero value that into points to. The result does not alias b.
func Read(b []byte, into any) error {
	return Of(reflect.TypeOf(into).Elem()).Read(b, into)
}

// Read decodes b into a pointer to the codec's type.
func (c Codec) Read(b []byte, into any) error { return c.ReadValue(b, reflect.ValueOf(into).Elem()) }

// ReadValue decodes b into a settable zero value.
func (c Codec) ReadValue(b []byte, into reflect.Value) error {
	r := reader{b}
	if err := c.read(&r, into, 0); err != nil {
		return err
	}
	return r.end()
}

// firstElements limits preallocation, because the element count is untrusted.
const firstElements = 1024

// read reads a value into v, which is zero and can be set.
func (p *plan) read(r *reader, v reflect.Value, depth int) error {
	tag, err := r.tag()
	if err == nil && tag == tagHeld && p.form != asHeld { // AppendAny did not know the target type
		if _, err = r.bytes(); err == nil {
			tag, err = r.tag()
		}
	}
	if err != nil {
		return err
	}
	return p.readTagged(r, tag, v, depth)
}

func (p *plan) readTagged(r *reader, tag byte, v reflect.Value, depth int) (err error) {
	if depth > MaxDepth {
		return errDeep
	}
	if tag == tagNil {
		return nil
	}
	wrong := func() error { return fmt.Errorf("got %s, expected Go type %s", tagName(tag), p.t) }
	switch p.form {
	case asBool:
		if tag != tagTrue && tag != tagFalse {
			return wrong()
		}
		v.SetBool(tag == tagTrue)
	case asInt:
		n, ok, err := r.asInt(tag)
		if err != nil || !ok || v.OverflowInt(n) {
			return cmp.Or(err, wrong())
		}
		v.SetInt(n)
	case asUint:
		n, ok, err := r.asUint(tag)
		if err != nil || !ok || v.OverflowUint(n) {
			return cmp.Or(err, wrong())
		}
		v.SetUint(n)
	case asFloat:
		f, ok, err := r.asFloat(tag)
		if err != nil || !ok || v.OverflowFloat(f) {
			return cmp.Or(err, wrong())
		}
		v.SetFloat(f)
	case asText:
		if tag != tagText {
			return wrong()
		}
		b, err := r.bytes()
		v.SetString(string(b))
		return err
	case asBytes:
		if tag != tagBytes && tag != tagJSON {
			return wrong()
		}
		b, err := r.bytes()
		switch {
		case err != nil:
			return err
		case v.Kind() == reflect.Slice:
			v.SetBytes(append([]byte{}, b...))
		case len(b) != v.Len():
			return fmt.Errorf("got %d bytes, expected Go type %s", len(b), p.t)
		default:
			reflect.Copy(v, reflect.ValueOf(b))
		}
	case asList:
		if tag != tagList {
			return wrong()
		}
		return p.readList(r, v, depth)
	case asMap:
		if tag != tagMap {
			return wrong()
		}
		return p.readMap(r, v, depth)
	case asStruct:
		if tag == tagBytes && p.binary != nil && v.CanInterface() {
			return p.binary.read(r, v)
		}
		if tag != tagStruct {
			return wrong()
		}
		return p.readFields(r, v, depth)
	case asPointer:
		v.Set(reflect.New(p.elem.t))
		if tag == tagSome {
			return p.elem.read(r, v.Elem(), depth+1)
		}
		return p.elem.readTagged(r, tag, v.Elem(), depth+1)
	case asHeld:
		if tag != tagHeld {
			return wrong()
		}
		return p.readHeld(r, v, depth)
	case asJSON:
		if tag != tagJSON {
			return wrong()
		}
		b, err := r.bytes()
		if err == nil {
			err = unmarshal(json.Unmarshal, b, v.Addr().Interface())
		}
		return err
	case asTime:
		if tag != tagTime {
			return wrong()
		}
		b, err := r.bytes()
		if err == nil {
			err = v.Addr().Interface().(*time.Time).UnmarshalBinary(b)
		}
		return err
	case asRef:
		if tag != tagRef {
			return wrong()
		}
		to, err := r.ref()
		v.Set(reflect.ValueOf(to))
		return err
	default:
		return wrong()
	}
	return nil
}

// unmarshal calls decode and recovers from panics in custom unmarshalers.
func unmarshal(decode func([]byte, any) error, b []byte, into any) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic in unmarshaler: %.1000v", v)
		}
	}()
	return decode(b, into)
}

func (p *plan) readList(r *reader, v reflect.Value, depth int) error {
	n, err := r.count()
	switch {
	case err != nil:
		return err
	case v.Kind() == reflect.Slice:
		first := min(n, firstElements)
		v.Set(reflect.MakeSlice(p.t, first, first))
	case n != v.Len():
		return fmt.Errorf("got %d elements, expected Go type %s", n, p.t)
	}
	for i := range n {
		if i == v.Len() {
			v.Grow(1)
			v.SetLen(min(v.Cap(), n))
		}
		if err := p.elem.read(r, v.Index(i), depth+1); err != nil {
			return within(fmt.Sprintf("[%d]", i), err)
		}
	}
	return nil
}

func (p *plan) readMap(r *reader, v reflect.Value, depth int) error {
	n, err := r.count()
	if err != nil {
		return err
	}
	v.Set(reflect.MakeMapWithSize(p.t, min(n, firstElements)))
	for range n {
		key, elem := reflect.New(p.key.t).Elem(), reflect.New(p.elem.t).Elem()
		if err := p.key.read(r, key, depth+1); err != nil {
			return within("map key", err)
		}
		if !key.Comparable() {
			return errors.New("map key is not comparable")
		}
		if err := p.elem.read(r, elem, depth+1); err != nil {
			return within(fmt.Sprintf("[%.40v]", key), err)
		}
		v.SetMapIndex(key, elem)
	}
	return nil
}

func (p *plan) readFields(r *reader, v reflect.Value, depth int) error {
	next := 0
	for {
		name, err := r.bytes()
		if err != nil || len(name) == 0 {
			return err
		}
		f := p.field(name, next)
		if f == nil {
			return fmt.Errorf("unknown field %.80q", name)
		}
		next = f.index + 1
		if err := f.plan.read(r, v.Field(f.index), depth+1); err != nil {
			return within(f.name, err)
		}
	}
}

// field looks up a field by name, starting at the likely index next.
func (p *plan) field(name []byte, next int) *field {
	for i := range p.fields {
		f := &p.fields[(next+i)%len(p.fields)]
		if f.plan != nil && f.name == string(name) {
			return f
		}
	}
	return nil
}

func (p *plan) readHeld(r *reader, v reflect.Value, depth int) error {
	what, err := r.bytes()
	if err != nil {
		return err
	}
	t, rest, err := described(what)
	if err != nil || len(rest) > 0 || !t.AssignableTo(p.t) {
		return errHeld
	}
	held := reflect.New(t).Elem()
	if err := planOf(t).read(r, held, depth+1); err != nil {
		return err
	}
	v.Set(held)
	return nil
}

// JSON converts an encoded value to JSON without knowing its type. Zero fields are omitted.
func JSON(b []byte) (json.RawMessage, error) {
	r := reader{b}
	v, err := r.any(0)
	if err == nil {
		err = r.end()
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(v)
}

// any decodes a value into generic JSON types.
func (r *reader) any(depth int) (any, error) {
	tag, err := r.tag()
	if err != nil {
		return nil, err
	}
	if depth > MaxDepth {
		return nil, errDeep
	}
	switch tag {
	case tagNil:
		return nil, nil
	case tagFalse, tagTrue:
		return tag == tagTrue, nil
	case tagInt:
		return r.int()
	case tagUint:
		return r.uint()
	case tagFloat:
		return r.float()
	case tagText:
		b, err := r.bytes()
		return string(b), err
	case tagBytes:
		return r.bytes()
	case tagSome:
		return r.any(depth + 1)
	case tagHeld:
		if _, err := r.bytes(); err != nil {
			return nil, err
		}
		return r.any(depth + 1)
	case tagJSON:
		b, err := r.bytes()
		return json.RawMessage(b), err
	case tagTime:
		var t time.Time
		b, err := r.bytes()
		if err == nil {
			err = t.UnmarshalBinary(b)
		}
		return t, err
	case tagRef:
		return r.ref()
	case tagList:
		n, err := r.count()
		all := []any{}
		for i := 0; i < n && err == nil; i++ {
			var v any
			v, err = r.any(depth + 1)
			all = append(all, v)
		}
		return all, err
	case tagMap:
		n, err := r.count()
		all := map[string]any{}
		for i := 0; i < n && err == nil; i++ {
			var key, v any
			if key, err = r.any(depth + 1); err == nil {
				v, err = r.any(depth + 1)
			}
			all[fmt.Sprint(key)] = v
		}
		return all, err
	case tagStruct:
		all := map[string]any{}
		for {
			name, err := r.bytes()
			if err != nil || len(name) == 0 {
				return all, err
			}
			if all[string(name)], err = r.any(depth + 1); err != nil {
				return nil, err
			}
		}
	}
	return nil, fmt.Errorf("unknown tag %d", tag)
}

// orStart takes the place of the incarnation in a ref made with OrStart. No incarnation is this high.
const orStart = 1 << 62

// ref decodes an unbound ref.
func (r *reader) ref() (ref.Ref, error) {
	supervisor, err := r.bytes()
	if err != nil {
		return ref.Ref{}, err
	}
	child, err := r.bytes()
	if err != nil {
		return ref.Ref{}, err
	}
	inc, err := r.uint()
	if inc == orStart {
		return ref.To(string(supervisor), string(child)).OrStart(), err
	}
	return ref.To(string(supervisor), string(child)).PinnedTo(ref.Incarnation(inc)), err
}
