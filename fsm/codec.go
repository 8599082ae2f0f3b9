package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/fxamacker/cbor/v2"
	"github.com/supnode/supnode/format"
	"github.com/supnode/supnode/internal/fastcbor"
)

// The envelope of a log entry: a magic byte, the version of the format that it needs, the CRC-32C of what follows and of the
// version, and the entry in core-deterministic CBOR.
const (
	entryMagic  = 0xE5
	entryHeader = 6
)

var (
	// ErrCorrupt says that bytes of the log or of a snapshot are not those that were written. The node must stop.
	ErrCorrupt = errors.New("corrupt")
	// ErrUnknownVersion says that an entry or a snapshot was written by a later version of supnode. The node must stop.
	ErrUnknownVersion = errors.New("unknown version")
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
// servers of that version do not know. The version is optional and defaults to 1.
func Encode(e Entry, stateVersion ...int) ([]byte, error) {
	version := 1
	if len(stateVersion) > 0 {
		version = stateVersion[0]
	}
	for _, c := range e.Commands {
		switch { // nodes older than the new version cannot take part
		case c.Upgrade != nil:
			version = max(version, c.Upgrade.Version)
		case c.Bootstrap != nil:
			version = max(version, c.Bootstrap.Version)
		}
	}
	e = format.For(e, version).(Entry)
	b, err := fastcbor.Append(make([]byte, entryHeader, 256), &e)
	if err != nil {
		return nil, fmt.Errorf("encode a log entry: %w", err)
	}
	b[0], b[1] = entryMagic, byte(version)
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

// Decode takes an entry out of its envelope. The error is ErrCorrupt or ErrUnknownVersion.
func Decode(b []byte) (Entry, error) {
	var e Entry
	if err := Verify(b); err != nil {
		return e, err
	}
	if b[1] == 0 || b[1] > format.Version {
		return e, fmt.Errorf("log entry has format %d, but this supnode supports at most %d: run the same version as the other servers: %w", b[1], format.Version, ErrUnknownVersion)
	}
	if err := decMode.Unmarshal(b[entryHeader:], &e); err != nil {
		return e, fmt.Errorf("log entry contains fields unknown to this supnode: %w (%w)", ErrUnknownVersion, err)
	}
	return e, nil
}

func envelopeSum(b []byte) uint32 {
	return crc32.Update(crc32.Checksum(b[1:2], castagnoli), castagnoli, b[entryHeader:])
}
