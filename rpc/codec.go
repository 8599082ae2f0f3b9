package rpc

import (
	"github.com/fxamacker/cbor/v2"

	"github.com/supnode/supnode/internal/format/fastcbor"
)

// The wire format is strict, deterministic CBOR: unknown fields and duplicate keys are errors, and
// times keep their nanoseconds. A type without cbor tags uses its JSON names. A field tagged json:"-"
// is encoded only if it has a cbor tag.
var (
	decodingOptions = cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		MaxArrayElements:  maxElements,
		MaxNestedLevels:   maxNested,
		MaxMapPairs:       maxElements,
	}
	decoding = fastcbor.Decoder{Library: decMode(decodingOptions)}
	// lenient decodes handshakes, in which newer versions may send unknown fields.
	lenient = decMode(cbor.DecOptions{IndefLength: cbor.IndefLengthForbidden, TagsMd: cbor.TagsForbidden})
)

// maxElements bounds the arrays and maps of a frame; the frame's size bounds them further.
const maxElements = 1 << 24

// maxNested limits the nesting depth of a frame. Manifests of supervision trees are the deepest.
const maxNested = 128

func decMode(o cbor.DecOptions) cbor.DecMode {
	m, err := o.DecMode()
	if err != nil {
		panic("rpc: decoding options: " + err.Error())
	}
	return m
}

// Encode encodes a request or response body.
func Encode(v any) ([]byte, error) { return fastcbor.Append(nil, v) }

// Decode reads the body of a call into the value that v points to; unknown fields are errors.
func Decode(body []byte, v any) error { return decoding.Unmarshal(body, v) }
