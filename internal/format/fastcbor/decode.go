package fastcbor

import (
	"bytes"
	"math"
	"reflect"
	"sync"
	"time"
	"unicode/utf8"
	"unsafe"

	"github.com/fxamacker/cbor/v2"
)

// Deeper or longer values are left to the library. These are its default limits.
const maxDepth, maxElements = 32, 131072

// maxInterned is the length of the longest string that decoded values may share.
const maxInterned = 64

// Decoder decodes like Library, whose limits must be at least the defaults.
type Decoder struct{ Library cbor.DecMode }

// Unmarshal decodes data into the value that v points to. The result does not refer to data.
func (d Decoder) Unmarshal(data []byte, v any) error {
	if TryDecode(data, v) {
		return nil
	}
	return d.Library.Unmarshal(data, v)
}

// UnmarshalReusing is like Unmarshal, but reuses the capacity of empty slices in *v. That capacity
// and the rest of *v must be zero.
func (d Decoder) UnmarshalReusing(data []byte, v any) error {
	if decodeOrZero(data, reflect.ValueOf(v)) {
		return nil
	}
	return d.Library.Unmarshal(data, v)
}

type reader struct {
	data []byte
	pos  int
	// elements is how many more slice elements the input can hold. It bounds the memory allocated for
	// lengths that turn out to be wrong.
	elements uint64
	// recent holds strings by hash, so that repeated names are allocated once.
	recent [256]string
}

var readers = sync.Pool{New: func() any { return new(reader) }}

// TryDecode is the fast path of Unmarshal. It returns false, and leaves v unchanged, if it needs the library.
func TryDecode(data []byte, v any) bool {
	ptr := reflect.ValueOf(v)
	return ptr.Kind() == reflect.Pointer && !ptr.IsNil() && pointsToZero(ptr) && decodeOrZero(data, ptr)
}

func decodeOrZero(data []byte, ptr reflect.Value) bool {
	r := readers.Get().(*reader)
	r.data, r.pos, r.elements = data, 0, uint64(len(data))
	ok := r.value(planOf(ptr.Type().Elem()), ptr.UnsafePointer(), 0) && r.pos == len(data)
	r.data = nil
	readers.Put(r)
	if !ok {
		ptr.Elem().SetZero()
	}
	return ok
}

// pointsToZero is much faster than IsZero for wide structs. A false negative only selects the library.
func pointsToZero(ptr reflect.Value) bool {
	memory := unsafe.Slice((*byte)(ptr.UnsafePointer()), ptr.Type().Elem().Size())
	return bytes.Count(memory, []byte{0}) == len(memory)
}

// head reads the argument of an item of the given major type.
func (r *reader) head(major byte) (n uint64, ok bool) {
	if r.pos >= len(r.data) {
		return 0, false
	}
	info := r.data[r.pos] ^ major
	if info < 24 {
		r.pos++
		return uint64(info), true
	}
	end := r.pos + 1 + 1<<(info&3)
	if info > 27 || end > len(r.data) {
		return 0, false
	}
	for _, b := range r.data[r.pos+1 : end] {
		n = n<<8 | uint64(b)
	}
	r.pos = end
	return n, true
}

// skip consumes the next byte if it is b.
func (r *reader) skip(b byte) bool {
	found := r.pos < len(r.data) && r.data[r.pos] == b
	if found {
		r.pos++
	}
	return found
}

func (r *reader) bytes(major byte) ([]byte, bool) {
	n, ok := r.head(major)
	if !ok || n > uint64(len(r.data)-r.pos) {
		return nil, false
	}
	r.pos += int(n)
	return r.data[r.pos-int(n) : r.pos], true
}

func (r *reader) text() (string, bool) {
	b, ok := r.bytes(majorText)
	if len(b) > maxInterned {
		return string(b), utf8.Valid(b)
	}
	var hash byte
	for _, c := range b {
		hash = hash*31 + c
	}
	if r.recent[hash] != string(b) {
		if !utf8.Valid(b) {
			return "", false
		}
		r.recent[hash] = string(b)
	}
	return r.recent[hash], ok
}

// value decodes into v, which must point to a zero value of type p.typ.
func (r *reader) value(p *plan, v unsafe.Pointer, depth int) (ok bool) {
	switch p.kind {
	case kindBool:
		*(*bool)(v) = r.skip(valueTrue)
		return *(*bool)(v) || r.skip(valueFalse)
	case kindUint8:
		n, ok := r.head(majorUint)
		*(*uint8)(v) = uint8(n)
		return ok && n <= math.MaxUint8
	case kindUint64:
		*(*uint64)(v), ok = r.head(majorUint)
	case kindInt64:
		n, ok := r.head(majorUint)
		if *(*int64)(v) = int64(n); !ok {
			n, ok = r.head(majorNegative)
			*(*int64)(v) = ^int64(n)
		}
		return ok && n <= math.MaxInt64
	case kindString:
		*(*string)(v), ok = r.text()
	case kindTime:
		b, ok := r.bytes(majorText)
		return ok && (*time.Time)(v).UnmarshalText(b) == nil
	case kindBytes:
		if r.skip(valueNull) {
			return true
		}
		b, ok := r.bytes(majorBytes)
		*(*[]byte)(v) = append(make([]byte, 0, len(b)), b...)
		return ok
	case kindPointer:
		if r.skip(valueNull) {
			return true
		}
		to := reflect.New(p.elem.typ).UnsafePointer()
		*(*unsafe.Pointer)(v) = to
		return r.value(p.elem, to, depth)
	case kindSlice:
		return r.skip(valueNull) || depth < maxDepth && r.slice(p, v, depth+1)
	case kindStruct:
		return depth < maxDepth && r.fields(p.fields, v, depth+1)
	}
	return ok
}

func (r *reader) slice(p *plan, v unsafe.Pointer, depth int) bool {
	n, ok := r.head(majorArray)
	if !ok || n > min(r.elements, maxElements) {
		return false
	}
	r.elements -= n
	s := (*sliceHeader)(v)
	if s.data == nil || s.cap < int(n) {
		s.data, s.cap = reflect.MakeSlice(p.typ, int(n), int(n)).UnsafePointer(), int(n)
	}
	s.len = int(n)
	for i := range uintptr(n) {
		if !r.value(p.elem, unsafe.Add(s.data, i*p.elem.size), depth) {
			return false
		}
	}
	return true
}

// fields accepts only known keys in ascending order, which also excludes duplicates.
func (r *reader) fields(fields []field, v unsafe.Pointer, depth int) bool {
	n, ok := r.head(majorMap)
	for range n {
		key, ok := r.head(majorUint)
		for len(fields) > 0 && fields[0].key < key {
			fields = fields[1:]
		}
		if !ok || len(fields) == 0 || fields[0].key != key || !r.value(fields[0].plan, unsafe.Add(v, fields[0].offset), depth) {
			return false
		}
		fields = fields[1:]
	}
	return ok
}
