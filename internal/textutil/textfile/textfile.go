// Package textfile decodes the text files that users write.
package textfile

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NotUTF8 is the problem of a file in an encoding such as Windows-1252.
const NotUTF8 = "this is not UTF-8 text; save the file as UTF-8"

// EncodingError is the position of the first byte that cannot be read. Lines and columns start at 1.
type EncodingError struct {
	Line, Column int
	Problem      string
}

func (e *EncodingError) Error() string {
	return fmt.Sprintf("line %d, column %d: %s", e.Line, e.Column, e.Problem)
}

// errorAfter returns an error at the end of the text that precedes it.
func errorAfter(before []byte, problem string) *EncodingError {
	lastLine := before[bytes.LastIndexByte(before, '\n')+1:]
	return &EncodingError{Line: bytes.Count(before, []byte("\n")) + 1, Column: utf8.RuneCount(lastLine) + 1, Problem: problem}
}

// Decode returns a file with LF line endings and without a byte order mark. It converts UTF-16 that has a
// mark to UTF-8, and passes other bytes unchanged. It refuses a NUL byte with an *EncodingError, because
// UTF-16 without a mark would otherwise pass for text.
func Decode(file []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), file)
	if err != nil {
		return nil, err
	}
	lineEnding := "\r\n"
	if bytes.IndexByte(text, '\n') < 0 { // classic Mac OS line endings, which some exports still use
		lineEnding = "\r"
	}
	text = bytes.ReplaceAll(text, []byte(lineEnding), []byte("\n"))
	if before, _, found := bytes.Cut(text, []byte{0}); found {
		return nil, errorAfter(before, "the line contains a NUL byte; if the file is in UTF-16, save it as UTF-8")
	}
	return text, nil
}

// Text is Decode for a reader that needs UTF-8. It also refuses other bytes with an *EncodingError.
func Text(file []byte) ([]byte, error) {
	text, err := Decode(file)
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRune(text[i:])
		if r == utf8.RuneError && size == 1 {
			return nil, errorAfter(text[:i], NotUTF8)
		}
		i += size
	}
	return text, nil
}
