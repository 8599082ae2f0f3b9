package wire

import (
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/supnode/supnode/internal/actors/ref"
)

// form selects the encoding of a type.
type form uint8

const (
	asNothing form = iota // functions, channels and the like: only nil can be sent
	asBool
	asInt
	asUint
	asFloat
	asText
	asBytes
	asList
	asMap
	asStruct
	asPointer
	asHeld // an interface
	asJSON
	asTime
	asRef
)

// plan is the cached encoding strategy for a type.
type plan struct {
	t         reflect.Type
	form      form
	elem, key *plan
	fields    []field
	binary    *binaryCodec // fallback for a struct whose fields cannot be encoded
	held      string       // see describe
	nilable   bool         // its zero value is written as nil
}

// field is a field of a struct. One without a plan is not exported.
type field struct {
	name  string
	index int
	plan  *plan
}

// Codec encodes and decodes values of one type.
type Codec struct{ *plan }

var plans sync.Map // reflect.Type to completed *plan

// Of returns the codec for t.
func Of(t reflect.Type) Codec { return Codec{planOf(t)} }

func planOf(t reflect.Type) *plan {
	if p, ok := plans.Load(t); ok {
		return p.(*plan)
	}
	making := map[reflect.Type]*plan{}
	p := newPlan(t, making)
	for t, p := range making {
		plans.LoadOrStore(t, p)
	}
	return p
}

var (
	timeType     = reflect.TypeFor[time.Time]()
	refType      = reflect.TypeFor[ref.Ref]()
	rawType      = reflect.TypeFor[json.RawMessage]()
	byteType     = reflect.TypeFor[byte]()
	jsonWriter   = reflect.TypeFor[json.Marshaler]()
	jsonReader   = reflect.TypeFor[json.Unmarshaler]()
	textWriter   = reflect.TypeFor[encoding.TextMarshaler]()
	textReader   = reflect.TypeFor[encoding.TextUnmarshaler]()
	formsOfKinds = map[reflect.Kind]form{
		reflect.Bool: asBool, reflect.String: asText, reflect.Float32: asFloat, reflect.Float64: asFloat,
		reflect.Int: asInt, reflect.Int8: asInt, reflect.Int16: asInt, reflect.Int32: asInt, reflect.Int64: asInt,
		reflect.Uint: asUint, reflect.Uint8: asUint, reflect.Uint16: asUint, reflect.Uint32: asUint,
		reflect.Uint64: asUint, reflect.Uintptr: asUint,
		reflect.Slice: asList, reflect.Array: asList, reflect.Map: asMap, reflect.Struct: asStruct,
		reflect.Pointer: asPointer, reflect.Interface: asHeld,
	}
)

// newPlan builds the plans for t and its components. making holds unfinished plans, for recursive
// types.
func newPlan(t reflect.Type, making map[reflect.Type]*plan) *plan {
	if p, ok := plans.Load(t); ok {
		return p.(*plan)
	}
	if p := making[t]; p != nil {
		return p
	}
	p := &plan{t: t, form: formsOfKinds[t.Kind()]}
	making[t] = p
	switch {
	case t == timeType:
		p.form = asTime
	case t == refType:
		p.form = asRef
	case p.form == asList && t.Elem() == byteType:
		p.form = asBytes
	case p.form == asList, p.form == asPointer:
		p.elem = newPlan(t.Elem(), making)
	case p.form == asMap:
		p.key, p.elem = newPlan(t.Key(), making), newPlan(t.Elem(), making)
	case p.form == asStruct && !transparent(t, nil) && hasMarshalers(t):
		p.form = asJSON
	case p.form == asStruct:
		p.fields, p.binary = fieldsOf(t, making), binaryCodecOf(t)
		if p.binary == protoCodec {
			p.fields = slices.DeleteFunc(p.fields, isProtoCache)
		}
	}
	switch t.Kind() {
	case reflect.Slice, reflect.Map, reflect.Pointer, reflect.Interface:
		p.nilable = true
	}
	p.nilable = p.nilable || p.form == asNothing || p.form == asJSON
	p.held = describe(t)
	return p
}

// transparent reports whether reflection can read and rebuild every value of t. above lists the
// enclosing types.
func transparent(t reflect.Type, above []reflect.Type) bool {
	if t == timeType || t == refType || slices.Contains(above, t) {
		return true
	}
	above = append(above, t)
	switch t.Kind() {
	case reflect.Interface, reflect.Func, reflect.Chan, reflect.UnsafePointer, reflect.Complex64, reflect.Complex128:
		return false
	case reflect.Slice, reflect.Array, reflect.Pointer:
		return transparent(t.Elem(), above)
	case reflect.Map:
		return transparent(t.Key(), above) && transparent(t.Elem(), above)
	case reflect.Struct:
		for i := range t.NumField() {
			if f := t.Field(i); !reachable(f) || !transparent(f.Type, above) && !hasMarshalers(f.Type) {
				return false
			}
		}
	}
	return true
}

// reachable reports whether a field, or what is in it, can be set from outside.
func reachable(f reflect.StructField) bool {
	return f.IsExported() || f.Anonymous && f.Type.Kind() == reflect.Struct
}

// hasMarshalers reports whether t can both marshal and unmarshal itself as JSON or text.
func hasMarshalers(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	writes := p.Implements(jsonWriter) || p.Implements(reflect.TypeFor[jsonv2.MarshalerTo]())
	reads := p.Implements(jsonReader) || p.Implements(reflect.TypeFor[jsonv2.UnmarshalerFrom]())
	return writes && reads || p.Implements(textWriter) && p.Implements(textReader)
}

// fieldsOf names fields as encoding/json does, falling back to the Go names on a conflict.
func fieldsOf(t reflect.Type, making map[reflect.Type]*plan) []field {
	fields, named := make([]field, t.NumField()), map[string]int{}
	for i := range fields {
		f := t.Field(i)
		fields[i] = field{name: f.Name, index: i}
		if !reachable(f) {
			continue
		}
		p := newPlan(f.Type, making)
		if !f.IsExported() && p.form != asStruct {
			continue
		}
		fields[i].plan = p
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			fields[i].name = name
		}
		named[fields[i].name]++
	}
	for i := range fields {
		if named[fields[i].name] > 1 {
			fields[i].name = t.Field(i).Name
		}
	}
	return fields
}
