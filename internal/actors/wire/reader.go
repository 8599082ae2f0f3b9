package wire

import (
	"encoding/binary"
	"errors"
	"math"
)

var (
	errShort = errors.New("unexpected end of data")
	errDeep  = errors.New("value is nested too deeply")
)

// reader holds the unread input.
type reader struct{ b []byte }

func (r *reader) end() error {
	if len(r.b) > 0 {
		return errors.New("unexpected data after the value")
	}
	return nil
}

func (r *reader) tag() (byte, error) {
	if len(r.b) == 0 {
		return 0, errShort
	}
	tag := r.b[0]
	r.b = r.b[1:]
	return tag, nil
}

func (r *reader) uint() (uint64, error) {
	n, size := binary.Uvarint(r.b)
	if size <= 0 {
		return 0, errShort
	}
	r.b = r.b[size:]
	return n, nil
}

func (r *reader) int() (int64, error) {
	n, size := binary.Varint(r.b)
	if size <= 0 {
		return 0, errShort
	}
	r.b = r.b[size:]
	return n, nil
}

func (r *reader) float() (float64, error) {
	if len(r.b) < 8 {
		return 0, errShort
	}
	n := binary.LittleEndian.Uint64(r.b)
	r.b = r.b[8:]
	return math.Float64frombits(n), nil
}

// count reads an element count. Every element takes at least one byte.
func (r *reader) count() (int, error) {
	n, err := r.uint()
	if err == nil && n > uint64(len(r.b)) {
		return 0, errShort
	}
	return int(n), err
}

// bytes reads a length-prefixed byte string that aliases the input.
func (r *reader) bytes() ([]byte, error) {
	n, err := r.count()
	if err != nil {
		return nil, err
	}
	b := r.b[:n]
	r.b = r.b[n:]
	return b, nil
}

// asInt, asUint and asFloat convert a number. They report false on a type mismatch or overflow.
func (r *reader) asInt(tag byte) (int64, bool, error) {
	switch tag {
	case tagInt:
		n, err := r.int()
		return n, true, err
	case tagUint:
		n, err := r.uint()
		return int64(n), n <= math.MaxInt64, err
	}
	return 0, false, nil
}

func (r *reader) asUint(tag byte) (uint64, bool, error) {
	switch tag {
	case tagInt:
		n, err := r.int()
		return uint64(n), n >= 0, err
	case tagUint:
		n, err := r.uint()
		return n, true, err
	}
	return 0, false, nil
}

func (r *reader) asFloat(tag byte) (float64, bool, error) {
	switch tag {
	case tagInt:
		n, err := r.int()
		return float64(n), true, err
	case tagUint:
		n, err := r.uint()
		return float64(n), true, err
	case tagFloat:
		f, err := r.float()
		return f, true, err
	}
	return 0, false, nil
}

// tagName describes a tag for error messages.
func tagName(tag byte) string {
	words := [...]string{tagNil: "nil", tagFalse: "a bool", tagTrue: "a bool",
		tagInt: "an integer", tagUint: "an integer", tagFloat: "a float",
		tagText: "a string", tagBytes: "bytes", tagList: "a list", tagMap: "a map", tagStruct: "a struct", tagSome: "a pointer",
		tagHeld: "an interface value", tagJSON: "a custom encoding", tagTime: "a time", tagRef: "a ref"}
	if int(tag) < len(words) {
		return words[tag]
	}
	return "an unknown tag"
}
