package textfile

import (
	"encoding/binary"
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
	for file, want := range map[string]string{
		string(utf16Of("A=1\n", binary.LittleEndian)): "line 1, column 2: the line contains a NUL byte",
		string(utf16Of("日本\n.env", binary.BigEndian)): "line 1, column 5: the line contains a NUL byte",
		"a: 1\r\nbé: caf\xe9\r\n":                     "line 2, column 8: this is not UTF-8 text",
		"\ufeffa: \xe9":                               "line 1, column 4: this is not UTF-8 text",
	} {
		if _, err := Text([]byte(file)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("Text(%q) = %v, want %q", file, err, want)
		}
	}
}

func TestDecodePassesOtherBytesUnchanged(t *testing.T) {
	const file, want = "\ufeffA=caf\xe9\r\n", "A=caf\xe9\n"
	if got, err := Decode([]byte(file)); err != nil || string(got) != want {
		t.Errorf("Decode(%q) = %q, %v, want %q", file, got, err, want)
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
