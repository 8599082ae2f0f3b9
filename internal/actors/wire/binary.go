package wire

import (
	"bytes"
	"encoding"
	"encoding/binary"
	"reflect"

	"google.golang.org/protobuf/proto"
)

// binaryCodec encodes a struct with its own binary format. It is only a fallback, because older
// releases expect such structs field by field.
type binaryCodec struct {
	iface     reflect.Type // implemented by a pointer to the struct
	marshal   func(any) ([]byte, error)
	unmarshal func([]byte, any) error
}

type binaryMarshalers interface {
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}

var (
	protoCodec = &binaryCodec{
		iface:     reflect.TypeFor[proto.Message](),
		marshal:   func(v any) ([]byte, error) { return proto.Marshal(v.(proto.Message)) },
		unmarshal: func(b []byte, v any) error { return proto.Unmarshal(b, v.(proto.Message)) },
	}
	marshalerCodec = &binaryCodec{
		iface:     reflect.TypeFor[binaryMarshalers](),
		marshal:   func(v any) ([]byte, error) { return v.(binaryMarshalers).MarshalBinary() },
		unmarshal: func(b []byte, v any) error { return v.(binaryMarshalers).UnmarshalBinary(bytes.Clone(b)) },
	}
)

// binaryCodecOf returns the codec that struct t supports, or nil.
func binaryCodecOf(t reflect.Type) *binaryCodec {
	for _, c := range []*binaryCodec{protoCodec, marshalerCodec} {
		if !reflect.PointerTo(t).Implements(c.iface) {
			continue
		}
		for f := range t.Fields() {
			if f.Anonymous && (f.Type.Implements(c.iface) || reflect.PointerTo(f.Type).Implements(c.iface)) {
				return nil // promoted methods would drop the other fields
			}
		}
		return c
	}
	return nil
}

// isProtoCache reports whether f is bookkeeping that the protobuf runtime sets on first use.
func isProtoCache(f field) bool { return f.plan == nil && (f.name == "state" || f.name == "sizeCache") }

func (c *binaryCodec) append(b []byte, v reflect.Value) ([]byte, error) {
	if !v.CanAddr() {
		addressable := reflect.New(v.Type()).Elem()
		addressable.Set(v)
		v = addressable
	}
	raw, err := c.marshal(v.Addr().Interface())
	return append(binary.AppendUvarint(append(b, tagBytes), uint64(len(raw))), raw...), err
}

func (c *binaryCodec) read(r *reader, v reflect.Value) error {
	b, err := r.bytes()
	if err != nil {
		return err
	}
	return unmarshal(c.unmarshal, b, v.Addr().Interface())
}
