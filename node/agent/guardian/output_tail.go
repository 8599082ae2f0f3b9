//go:build linux

package guardian

import (
	"io"
	"strings"

	"github.com/supnode/supnode/fsm"
)

// words are the last ones of a command or a probe, fsm.MaxWords bytes at most.
type words struct{ text []byte }

func (w *words) hear(p []byte) {
	w.text = append(w.text, p[max(0, len(p)-fsm.MaxWords):]...)
	if over := len(w.text) - fsm.MaxWords; over > 0 {
		w.text = append(w.text[:0], w.text[over:]...)
	}
}

// String is the words on one line.
func (w *words) String() string {
	return strings.ToValidUTF8(strings.Join(strings.FieldsFunc(string(w.text), func(r rune) bool { return r == '\n' || r == '\r' }), "; "), "\uFFFD")
}

// lines are the words as they were written; one that was cut in its beginning is left out, where others follow.
func (w *words) lines() string {
	text := strings.ReplaceAll(strings.ToValidUTF8(string(w.text), "\uFFFD"), "\r\n", "\n")
	if _, rest, more := strings.Cut(text, "\n"); len(w.text) == fsm.MaxWords && more && rest != "" {
		text = rest
	}
	return strings.TrimRight(text, "\r\n")
}

// noLog is where the output of a probe goes: its last words are all that is kept.
type noLog struct{ io.Writer }

func (noLog) release() {}
