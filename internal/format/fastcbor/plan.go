// Package fastcbor is a fast path in front of fxamacker/cbor for structs with integer keys. Log
// entries, snapshots and agent frames consist of many small, mostly empty structs, for which the
// library's reflection dominates the cost of bulk operations.
//
// The library defines the format. This package handles only the types and the canonical inputs for
// which it gives the same result, and passes everything else, including all errors, to the library.
package fastcbor

import (
	"cmp"
	"encoding"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unsafe"

	"github.com/fxamacker/cbor/v2"
)

// Major types and simple values of RFC 8949.
const (
	majorUint, majorNegative, majorBytes, majorText, majorArray, majorMap = 0x00, 0x20, 0x40, 0x60, 0x80, 0xa0

	valueFalse, valueTrue, valueNull = 0xf4, 0xf5, 0xf6
)

type kind uint8

const (
	unsupported kind = iota
	kindBool
	kindUint8
	kindUint64
	kindInt64
	kindString
	kindBytes
	kindSlice
	kindPointer
	kindStruct
	kindMap // encoded by the library, and decoded only if it is omitted
	kindTime
)

// plan describes the memory layout and encoding of a type.
type plan struct {
	kind   kind
	typ    reflect.Type
	size   uintptr
	elem   *plan   // of a slice or pointer
	fields []field // of a struct, by ascending key
}

type field struct {
	key       uint64
	offset    uintptr
	omitEmpty bool
	*plan
}

// sliceHeader is the layout of any slice.
type sliceHeader struct {
	data     unsafe.Pointer
	len, cap int
}

var plans sync.Map // reflect.Type to *plan

func planOf(t reflect.Type) *plan {
	p, ok := plans.Load(t)
	if !ok {
		p, _ = plans.LoadOrStore(t, compile(t, map[reflect.Type]*plan{}))
	}
	return p.(*plan)
}

// customCodecs are the interfaces through which a type overrides its encoding.
var customCodecs = []reflect.Type{
	reflect.TypeFor[cbor.Marshaler](), reflect.TypeFor[cbor.Unmarshaler](),
	reflect.TypeFor[encoding.BinaryMarshaler](), reflect.TypeFor[encoding.BinaryUnmarshaler](),
}

func compile(t reflect.Type, seen map[reflect.Type]*plan) *plan {
	if p := seen[t]; p != nil {
		return p
	}
	p := &plan{typ: t, size: t.Size()}
	seen[t] = p
	switch k := t.Kind(); {
	case t == reflect.TypeFor[time.Time]():
		p.kind = kindTime
	case slices.ContainsFunc(customCodecs, reflect.PointerTo(t).Implements):
	case k == reflect.Bool:
		p.kind = kindBool
	case k == reflect.Uint8:
		p.kind = kindUint8
	case k == reflect.Uint64:
		p.kind = kindUint64
	case k == reflect.Int64, k == reflect.Int && p.size == 8:
		p.kind = kindInt64
	case k == reflect.String:
		p.kind = kindString
	case k == reflect.Map:
		p.kind = kindMap
	case k == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		p.kind = kindBytes
	case k == reflect.Slice:
		p.kind, p.elem = kindSlice, compile(t.Elem(), seen)
	case k == reflect.Pointer:
		p.kind, p.elem = kindPointer, compile(t.Elem(), seen)
	case k == reflect.Struct && p.compileFields(seen):
		p.kind = kindStruct
	}
	return p
}

// compileFields reports whether every encoded field has a distinct integer key.
func (p *plan) compileFields(seen map[reflect.Type]*plan) bool {
	for i := range p.typ.NumField() {
		f := p.typ.Field(i)
		tag := f.Tag.Get("cbor")
		if tag == "-" || tag == "" && !f.IsExported() && !f.Anonymous {
			continue
		}
		tag, omitEmpty := strings.CutSuffix(tag, ",omitempty")
		tag, keyAsInt := strings.CutSuffix(tag, ",keyasint")
		key, err := strconv.ParseUint(tag, 10, 16)
		duplicate := slices.ContainsFunc(p.fields, func(f field) bool { return f.key == key })
		if err != nil || !keyAsInt || duplicate || f.Anonymous || !f.IsExported() {
			return false
		}
		p.fields = append(p.fields, field{key, f.Offset, omitEmpty, compile(f.Type, seen)})
	}
	slices.SortFunc(p.fields, func(a, b field) int { return cmp.Compare(a.key, b.key) })
	return len(p.fields) > 0 || p.size == 0 // the library special-cases opaque types such as big.Int
}
