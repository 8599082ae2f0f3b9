package secret

import (
	"bytes"
	"encoding/base64"
	"strings"
	"testing"
)

func keyLine(b byte) string {
	return base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{b}, keySize))
}

func TestCiphertextNeedsItsKeyAndName(t *testing.T) {
	r, err := ParseKeyring("# current\n" + keyLine(1) + "\r\n\n" + keyLine(2) + " # old\n")
	if err != nil || len(r) != 2 || r.Get(r.IDs()[1]) != r[1] || r.Get("other") != nil {
		t.Fatalf("keys %v, error %v", r.IDs(), err)
	}
	value := []byte("correct horse")
	sealed := r[0].Encrypt("db", value)
	if bytes.Contains(sealed, value) || bytes.Equal(sealed, r[0].Encrypt("db", value)) {
		t.Error("the ciphertext reveals the value or its repetition")
	}
	if got, err := r[0].Decrypt("db", sealed); err != nil || !bytes.Equal(got, value) {
		t.Errorf("decrypted %q, %v", got, err)
	}
	if _, err := r[0].Decrypt("api", sealed); err == nil {
		t.Error("decrypted under another name")
	}
	if _, err := r[1].Decrypt("db", sealed); err == nil {
		t.Error("decrypted with another key")
	}
	if bytes.Equal(r[0].Hash(value), r[1].Hash(value)) {
		t.Error("the hash does not depend on the key")
	}
}

func TestInvalidKeyFiles(t *testing.T) {
	for text, want := range map[string]string{
		"# nothing\n":              "has no key",
		keyLine(1) + "\nhunter2\n": "line 2 is not a key",
		keyLine(1)[4:]:             "line 1 is not a key",
		strings.Repeat(keyLine(1)+"\n", maxKeys+1): "limited to 16 keys",
		strings.Repeat("\n", maxKeyFile+1):         "limited to 65536 bytes",
	} {
		if _, err := ParseKeyring(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.50q: got %v, want %q", text, err, want)
		}
	}
}

func FuzzParseKeyring(f *testing.F) {
	f.Add(keyLine(1) + " # key\n")
	f.Fuzz(func(t *testing.T, text string) {
		if r, err := ParseKeyring(text); (err == nil) != (len(r) > 0) {
			t.Errorf("%d keys, error %v", len(r), err)
		}
	})
}

func TestMask(t *testing.T) {
	var m Mask
	for _, v := range []string{"abcd\n", "cdef", "xyxy", " \n"} {
		m.Add([]byte(v))
	}
	for _, c := range []struct {
		text  string
		start int
		want  string
	}{
		{"no match: abc", 0, "no match: abc"},
		{"1 abcd 2 abcd", 0, "1 [redacted] 2 [redacted]"},
		{"<abcdef>", 0, "<[redacted]>"},
		{"<xyxyxy>", 0, "<[redacted]>"},
		{"abcd cut", 3, "[redacted] cut"},
		{"abcd cut", 4, " cut"},
	} {
		if got := string(m.From([]byte(c.text), c.start)); got != c.want {
			t.Errorf("From(%q, %d) = %q, want %q", c.text, c.start, got, c.want)
		}
	}
}
