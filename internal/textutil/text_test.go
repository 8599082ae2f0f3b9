package textutil

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"unicode/utf16"
	"unicode/utf8"
)

func utf16Of(s string, order binary.AppendByteOrder) []byte {
	var b []byte
	for _, u := range utf16.Encode([]rune(s)) {
		b = order.AppendUint16(b, u)
	}
	return b
}

// A file decodes to the same text in every supported encoding.
func TestTextEncodingsAreNormalized(t *testing.T) {
	const want = "name: Zoë 🙂\nkey: \"a\nb\"\n"
	windows := strings.ReplaceAll(want, "\n", "\r\n")
	for how, file := range map[string][]byte{
		"UTF-8": []byte(want), "BOM": []byte("\ufeff" + want), "Windows": []byte(windows), "CRLF with BOM": []byte("\ufeff" + windows), "CR line endings": []byte(strings.ReplaceAll(want, "\n", "\r")),
		"UTF-16": utf16Of("\ufeff"+windows, binary.LittleEndian), "UTF-16, opposite byte order": utf16Of("\ufeff"+want, binary.BigEndian),
	} {
		if got, err := Text(file); err != nil || string(got) != want {
			t.Errorf("%s: %q, %v", how, got, err)
		}
	}
}

func TestInvalidTextIsRejectedWithLocation(t *testing.T) {
	if _, err := Text(utf16Of("A=1\n", binary.LittleEndian)); !errors.Is(err, ErrUTF16) {
		t.Errorf("UTF-16 without a BOM: %v", err)
	}
	_, err := Text([]byte("a: 1\nbé: caf\xe9\n"))
	if at := (*NotUTF8)(nil); !errors.As(err, &at) || at.Line != 2 || at.Column != 8 {
		t.Errorf("Latin-1: %v", err)
	}
}

func FuzzText(f *testing.F) {
	for _, s := range []string{"", "\xff\xfe", "\xff\xfea", "\ufeff", "a\r\n", "\xfe\xff\xd8\x00", "a\x00b\x00"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		if text, err := Text(file); err == nil && !utf8.Valid(text) {
			t.Errorf("%q is not valid UTF-8", text)
		}
	})
}
