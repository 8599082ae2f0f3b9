package pemfile

import (
	"bytes"
	"encoding/pem"
	"strings"
	"testing"
)

const block = "-----BEGIN EC PARAMETERS-----\nAAAA\n-----END EC PARAMETERS-----\n"

func countBlocks(text []byte) (n int) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		n++
	}
	return n
}

func TestJoinedFilesKeepEveryBlock(t *testing.T) {
	unended := strings.TrimSuffix(block, "\n")
	for how, file := range map[string]string{
		"clean":                block,
		"no final newline":     unended,
		"mark":                 "\ufeff" + block,
		"Windows":              "\ufeff" + strings.ReplaceAll(unended, "\n", "\r\n"),
		"text before":          "subject=CN = shop\n" + unended,
		"a commented-out copy": "#" + strings.ReplaceAll(unended, "\n", "\n#") + "\n" + unended,
	} {
		joined := []byte(strings.Repeat(file, 3))
		if got := countBlocks(Normalize(joined)); got != 3 {
			t.Errorf("%s: %d blocks are read, want 3", how, got)
		}
		if err := Check(joined); err != nil {
			t.Errorf("%s: Check = %v, want nil", how, err)
		}
	}
}

func TestCheckFindsBlocksThatWouldBeSkipped(t *testing.T) {
	for damaged, want := range map[string]string{
		strings.Replace(block, "AAAA", "AA*A", 1):                 "damaged",
		strings.Replace(block, "-----BEGIN", "----BEGIN", 1):      "damaged",
		block[:len(block)/2] + "\n":                               "damaged",
		"  " + block:                                              "damaged",
		strings.ReplaceAll(block, "EC PARAMETERS", "CERTIFICATE"): "block 2 is not a valid certificate",
		strings.Join(strings.Split(block, ""), "\x00") + "\n":     "UTF-16",
	} {
		if err := Check([]byte(block + damaged + block)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Check with %q = %v, want an error with %q", damaged, err, want)
		}
	}
}

func FuzzNormalize(f *testing.F) {
	f.Add([]byte("\ufeff" + strings.TrimSuffix(block, "\n") + block))
	f.Fuzz(func(t *testing.T, text []byte) {
		_ = Check(text)
		if got := Normalize(append([]byte(block), text...)); !bytes.HasPrefix(got, []byte(block)) {
			t.Errorf("Normalize changed a clean block that precedes %q", text)
		}
	})
}
