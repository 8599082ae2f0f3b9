//go:build linux

package guardian

import (
	"io"
	"strings"

	"github.com/supnode/supnode/fsm"
)

// outputTail keeps the last fsm.MaxWords bytes of output.
type outputTail struct{ text []byte }

func (w *outputTail) add(p []byte) {
	w.text = append(w.text, p[max(0, len(p)-fsm.MaxWords):]...)
	if over := len(w.text) - fsm.MaxWords; over > 0 {
		w.text = append(w.text[:0], w.text[over:]...)
	}
}

// String returns the output on one line.
func (w *outputTail) String() string {
	return strings.ToValidUTF8(strings.Join(strings.FieldsFunc(string(w.text), func(r rune) bool { return r == '\n' || r == '\r' }), "; "), "\uFFFD")
}

// lines returns the output without a truncated first line, unless that is the only one.
func (w *outputTail) lines() string {
	text := strings.ReplaceAll(strings.ToValidUTF8(string(w.text), "\uFFFD"), "\r\n", "\n")
	if _, rest, more := strings.Cut(text, "\n"); len(w.text) == fsm.MaxWords && more && rest != "" {
		text = rest
	}
	return strings.TrimRight(text, "\r\n")
}

// noLog discards the output of a probe.
type noLog struct{ io.Writer }

func (noLog) release() {}
