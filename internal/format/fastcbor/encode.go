package fastcbor

import (
	"encoding/binary"
	"math"
	"reflect"
	"slices"
	"sync"
	"time"
	"unsafe"

	"github.com/fxamacker/cbor/v2"
)

// Library is the encoder whose output this package reproduces.
var Library = func() cbor.EncMode {
	o := cbor.CoreDetEncOptions()
	o.Time = cbor.TimeRFC3339Nano
	m, err := o.EncMode()
	if err != nil {
		panic(err)
	}
	return m
}()

// Append appends v to b in core deterministic CBOR, with times as RFC 3339 text.
func Append(b []byte, v any) ([]byte, error) {
	if out, ok := TryAppend(b, v); ok {
		return out, nil
	}
	encoded, err := Library.Marshal(v)
	return append(b, encoded...), err
}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// maxPooled is the capacity of the largest buffer that WithEncoded keeps.
const maxPooled = 1 << 20

// WithEncoded calls use with the encoding of v, in a buffer that is reused afterwards.
func WithEncoded(v any, use func([]byte)) (err error) {
	b := buffers.Get().(*[]byte)
	if *b, err = Append((*b)[:0], v); err == nil {
		use(*b)
	}
	if cap(*b) <= maxPooled {
		buffers.Put(b)
	}
	return err
}

// TryAppend is the fast path of Append. It returns false if v needs the library.
func TryAppend(b []byte, v any) ([]byte, bool) {
	ptr := reflect.ValueOf(v)
	if ptr.Kind() == reflect.Struct {
		ptr = reflect.New(ptr.Type())
		ptr.Elem().Set(reflect.ValueOf(v))
	}
	if ptr.Kind() != reflect.Pointer || ptr.IsNil() {
		return nil, false
	}
	return planOf(ptr.Type().Elem()).append(b, ptr.UnsafePointer())
}

func appendHead(b []byte, major byte, n uint64) []byte {
	switch {
	case n < 24:
		return append(b, major|byte(n))
	case n <= math.MaxUint8:
		return append(b, major|24, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(b, major|25), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(b, major|26), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, major|27), n)
}

func appendString[S string | []byte](b []byte, major byte, s S) []byte {
	return append(appendHead(b, major, uint64(len(s))), s...)
}

// append encodes the value at v, which must have type p.typ.
func (p *plan) append(b []byte, v unsafe.Pointer) ([]byte, bool) {
	switch p.kind {
	case kindBool:
		if *(*bool)(v) {
			return append(b, valueTrue), true
		}
		return append(b, valueFalse), true
	case kindUint8:
		return appendHead(b, majorUint, uint64(*(*uint8)(v))), true
	case kindUint64, kindInt64:
		if n := *(*int64)(v); n < 0 && p.kind == kindInt64 {
			return appendHead(b, majorNegative, uint64(^n)), true
		}
		return appendHead(b, majorUint, *(*uint64)(v)), true
	case kindString:
		return appendString(b, majorText, *(*string)(v)), true
	case kindStruct:
		return p.appendStruct(b, v)
	case kindBytes:
		if s := *(*[]byte)(v); s != nil {
			return appendString(b, majorBytes, s), true
		}
	case kindPointer:
		if to := *(*unsafe.Pointer)(v); to != nil {
			return p.elem.append(b, to)
		}
	case kindSlice:
		if s := (*sliceHeader)(v); s.data != nil {
			return p.appendSlice(b, s)
		}
	case kindTime:
		if t := (*time.Time)(v); !t.IsZero() {
			text, err := t.AppendText(make([]byte, 0, len(time.RFC3339Nano)))
			return appendString(b, majorText, text), err == nil
		}
	case kindMap: // so that one small map does not send a large value to the library
		encoded, err := Library.Marshal(reflect.NewAt(p.typ, v).Interface())
		return append(b, encoded...), err == nil
	default:
		return nil, false
	}
	return append(b, valueNull), true
}

func (p *plan) appendSlice(b []byte, s *sliceHeader) ([]byte, bool) {
	b, ok := appendHead(b, majorArray, uint64(s.len)), true
	for i := 0; i < s.len && ok; i++ {
		if cap(b)-len(b) < 128 {
			b = slices.Grow(b, len(b)) // append would grow a large buffer by only a quarter
		}
		b, ok = p.elem.append(b, unsafe.Add(s.data, uintptr(i)*p.elem.size))
	}
	return b, ok
}

func (p *plan) appendStruct(b []byte, v unsafe.Pointer) (_ []byte, ok bool) {
	start, n := len(b), uint64(0)
	b = append(b, majorMap)
	for i := range p.fields {
		f := &p.fields[i]
		at := unsafe.Add(v, f.offset)
		if f.omitEmpty && f.isEmpty(at) {
			continue
		}
		keyAt := len(b)
		b = appendHead(b, majorUint, f.key)
		valueAt := len(b)
		if b, ok = f.append(b, at); !ok {
			return nil, false
		}
		if f.omitEmpty && f.kind == kindStruct && b[valueAt] == majorMap { // all its fields were omitted
			b = b[:keyAt]
			continue
		}
		n++
	}
	if n >= 24 {
		return slices.Replace(b, start, start+1, appendHead(nil, majorMap, n)...), true
	}
	b[start] |= byte(n)
	return b, true
}

func (p *plan) isEmpty(v unsafe.Pointer) bool {
	switch p.kind {
	case kindPointer:
		return *(*unsafe.Pointer)(v) == nil
	case kindMap:
		return *(*unsafe.Pointer)(v) == nil || reflect.NewAt(p.typ, v).Elem().Len() == 0
	case kindBool, kindUint8:
		return *(*uint8)(v) == 0
	case kindUint64, kindInt64:
		return *(*uint64)(v) == 0
	case kindString:
		return *(*string)(v) == ""
	case kindBytes, kindSlice:
		return (*sliceHeader)(v).len == 0
	}
	return false
}
