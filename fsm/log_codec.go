package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/fxamacker/cbor/v2"
	"github.com/klauspost/compress/s2"

	"github.com/supnode/supnode/internal/format"
	"github.com/supnode/supnode/internal/format/fastcbor"
	"github.com/supnode/supnode/internal/format/feature"
)

// A log entry consists of a magic byte, the format version, a CRC-32C of the version and the body,
// and the body in core-deterministic CBOR. From version 3 on, a large body is a Snappy block, which
// is flagged in the version byte. Bulk entries repeat the same specs and names thousands of times.
const (
	entryMagic      = 0xE5
	entryHeader     = 6
	entryCompressed = 0x80

	// Bodies outside these bounds are not compressed.
	minCompressed, maxCompressed = 4 << 10, 64 << 20
	// maxReused bounds the buffer that a decoder keeps for the next entry.
	maxReused = 1 << 20
)

var (
	// ErrCorrupt means that a log entry or snapshot is corrupt. The node must stop.
	ErrCorrupt = errors.New("corrupt")
	// errUnknownVersion means that an entry or a snapshot was written by a later version of supnode.
	// The node must stop.
	errUnknownVersion = errors.New("unknown version")
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	decMode    = fastcbor.Decoder{Library: mustDec()}
)

// mustDec returns a strict decoder, which rejects unknown fields.
func mustDec() cbor.DecMode {
	m, err := cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField,
		MaxArrayElements:  1 << 24,
		MaxNestedLevels:   maxNested,
	}.DecMode()
	if err != nil {
		panic(err)
	}
	return m
}

// Encode returns the log representation of e for a state of the given version, omitting fields that
// servers of that version do not know.
func Encode(e Entry, version int) ([]byte, error) {
	for _, c := range e.Commands {
		switch { // an entry that sets the version is already encoded in that version
		case c.Upgrade != nil:
			version = max(version, c.Upgrade.Version)
		case c.Bootstrap != nil:
			version = max(version, c.Bootstrap.Version)
		}
	}
	e = format.For(e, version).(Entry)
	header := [entryHeader]byte{entryMagic, byte(version)}
	var b []byte
	err := fastcbor.WithEncoded(&e, func(body []byte) {
		if feature.Compression.In(version) && len(body) >= minCompressed && len(body) <= maxCompressed {
			header[1] |= entryCompressed
			body = s2.EncodeSnappy(nil, body)
		}
		b = slices.Concat(header[:], body)
	})
	if err != nil {
		return nil, fmt.Errorf("encode a log entry: %w", err)
	}
	binary.BigEndian.PutUint32(b[2:], envelopeSum(b))
	return b, nil
}

// Verify checks an entry's checksum without decoding it. The error is ErrCorrupt.
func Verify(b []byte) error {
	if len(b) < entryHeader || b[0] != entryMagic {
		return fmt.Errorf("log entry of %d bytes has no envelope: %w", len(b), ErrCorrupt)
	}
	if got, want := envelopeSum(b), binary.BigEndian.Uint32(b[2:]); got != want {
		return fmt.Errorf("log entry has checksum %08x instead of %08x: %w", got, want, ErrCorrupt)
	}
	return nil
}

// EntrySize returns the size that an encoded entry has without compression.
func EntrySize(b []byte) int {
	if len(b) > entryHeader && b[0] == entryMagic && b[1]&entryCompressed != 0 {
		if n, err := s2.DecodedLen(b[entryHeader:]); err == nil {
			return entryHeader + n
		}
	}
	return len(b)
}

// Decode reverses Encode. The error is ErrCorrupt or errUnknownVersion.
func Decode(b []byte) (Entry, error) { return new(entryDecoder).decode(b) }

// entryDecoder reuses memory that Apply does not retain. The Commands and Placements of an entry are valid
// until the next call, but the values that they point to stay valid for good.
type entryDecoder struct {
	body  []byte
	entry Entry
}

func (d *entryDecoder) decode(b []byte) (_ Entry, err error) {
	if err := Verify(b); err != nil {
		return Entry{}, err
	}
	if v := b[1] &^ entryCompressed; v == 0 || v > format.Version {
		return Entry{}, fmt.Errorf(
			"log entry requires cluster version %d, but this supnode supports at most %d: run the same version as the other servers: %w",
			v, format.Version, errUnknownVersion)
	}
	body := b[entryHeader:]
	if b[1]&entryCompressed != 0 {
		if n := EntrySize(b) - entryHeader; n > maxCompressed {
			return Entry{}, fmt.Errorf("log entry expands to %d bytes: %w", n, ErrCorrupt)
		}
		d.body, err = s2.Decode(d.body, body)
		if err != nil {
			return Entry{}, fmt.Errorf("decompress a log entry: %w (%w)", ErrCorrupt, err)
		}
		body = d.body
	}
	if cap(d.body) > maxReused {
		d.body = nil
	}
	clear(d.entry.Commands)
	clear(d.entry.Placements)
	d.entry = Entry{Commands: d.entry.Commands[:0], Placements: d.entry.Placements[:0]}
	if err := decMode.UnmarshalReusing(body, &d.entry); err != nil {
		return Entry{}, fmt.Errorf("log entry contains fields unknown to this supnode: %w (%w)", errUnknownVersion, err)
	}
	return d.entry, nil
}

// envelopeSum returns the checksum of an encoded entry, which covers its version byte and its body.
func envelopeSum(b []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[1:2], castagnoli), castagnoli, b[entryHeader:])
}
