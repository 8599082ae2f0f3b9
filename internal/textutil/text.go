// Package textutil has helpers for human-readable text: it normalizes file encodings, suggests
// corrections for misspelled names, recognizes loopback addresses and formats lists and counts.
package textutil

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"
)

// ErrUTF16 means that a file appears to be UTF-16 but has no byte order mark.
var ErrUTF16 = errors.New("this looks like UTF-16 text; save it as UTF-8")

// NotUTF8 is the position of the first invalid UTF-8 sequence. Lines and columns start at 1.
type NotUTF8 struct{ Line, Column int }

func (e *NotUTF8) Error() string {
	return fmt.Sprintf("line %d, column %d: this is not UTF-8 text; save the file as UTF-8", e.Line, e.Column)
}

// Text converts a file to UTF-8 with LF line endings and no byte order mark. The error is ErrUTF16
// or a *NotUTF8.
func Text(file []byte) ([]byte, error) {
	switch {
	case bytes.HasPrefix(file, []byte("\ufeff")):
		file = file[len("\ufeff"):]
	case bytes.HasPrefix(file, []byte{0xFF, 0xFE}):
		file = utf8Of(file[2:], binary.LittleEndian)
	case bytes.HasPrefix(file, []byte{0xFE, 0xFF}):
		file = utf8Of(file[2:], binary.BigEndian)
	case len(file) >= 4 && (file[0] == 0 && file[2] == 0 || file[1] == 0 && file[3] == 0):
		return nil, ErrUTF16
	}
	if !utf8.Valid(file) {
		return nil, notUTF8(file)
	}
	if bytes.IndexByte(file, '\r') < 0 {
		return file, nil
	}
	if bytes.IndexByte(file, '\n') < 0 { // classic Mac OS line endings, which some exports still use
		return bytes.ReplaceAll(file, []byte("\r"), []byte("\n")), nil
	}
	return bytes.ReplaceAll(file, []byte("\r\n"), []byte("\n")), nil
}

func utf8Of(file []byte, order binary.ByteOrder) []byte {
	units := make([]uint16, len(file)/2)
	for i := range units {
		units[i] = order.Uint16(file[2*i:])
	}
	return []byte(string(utf16.Decode(units)))
}

func notUTF8(file []byte) *NotUTF8 {
	at := &NotUTF8{Line: 1, Column: 1}
	for len(file) > 0 {
		r, size := utf8.DecodeRune(file)
		switch {
		case r == utf8.RuneError && size == 1:
			return at
		case r == '\n':
			at.Line, at.Column = at.Line+1, 1
		default:
			at.Column++
		}
		file = file[size:]
	}
	return at
}
