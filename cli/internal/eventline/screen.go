package eventline

import (
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"
)

// Screen is a writer that escapes control characters if its output is a terminal. Pipes and files
// receive the original bytes.
type Screen struct {
	out    io.Writer
	escape func(r rune, raw []byte) string // "" = unchanged
	rest   []byte                          // an incomplete UTF-8 sequence
}

// ForLog returns a Screen for a command's output.
func ForLog(out io.Writer) *Screen {
	return screen(out, func(r rune, raw []byte) string {
		switch {
		case r == utf8.RuneError && len(raw) == 1: // some terminals interpret a stray byte as a control character
			return fmt.Sprintf(`\x%02x`, raw[0])
		case r != '\t' && hidden(r):
			return Printable(string(r))
		}
		return ""
	})
}

// ForJSON returns a Screen that uses \uXXXX escapes, so that JSON keeps its meaning.
func ForJSON(out io.Writer) *Screen {
	return screen(out, func(r rune, _ []byte) string {
		if r == '\t' || !hidden(r) {
			return ""
		}
		return fmt.Sprintf(`\u%04x`, r)
	})
}

func screen(out io.Writer, escape func(rune, []byte) string) *Screen {
	if !IsTerminal(out) {
		escape = nil
	}
	return &Screen{out: out, escape: escape}
}

// Finish flushes an incomplete UTF-8 sequence.
func (s *Screen) Finish() error {
	for _, b := range s.rest {
		if _, err := fmt.Fprintf(s.out, `\x%02x`, b); err != nil {
			return err
		}
	}
	s.rest = nil
	return nil
}

func (s *Screen) Write(p []byte) (int, error) {
	if s.escape == nil {
		return s.out.Write(p)
	}
	text := append(s.rest, p...)
	s.rest = nil
	var b bytes.Buffer
	for len(text) > 0 {
		if !utf8.FullRune(text) {
			s.rest = bytes.Clone(text)
			break
		}
		r, n := utf8.DecodeRune(text)
		if shown := s.escape(r, text[:n]); shown != "" {
			b.WriteString(shown)
		} else {
			b.Write(text[:n])
		}
		text = text[n:]
	}
	if _, err := s.out.Write(b.Bytes()); err != nil {
		return 0, err
	}
	return len(p), nil
}
