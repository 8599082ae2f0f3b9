package rpc

import (
	"github.com/fxamacker/cbor/v2"

	"github.com/supnode/supnode/internal/fastcbor"
)

// The wire is strict CBOR in its deterministic form: unknown fields and duplicate keys are errors; times keep their
// nanoseconds. A type without cbor tags is encoded under its json names; a field tagged json:"-" needs a cbor tag to travel.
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

// maxNested is the levels of a frame; manifests of supervision trees are the deepest.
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
