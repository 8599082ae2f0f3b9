//go:build linux

package guardian

import (
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/secret"
)

// outputTail keeps the last fsm.MaxWords bytes of output, and before them enough to recognize a
// secret that the limit cuts.
type outputTail struct {
	text []byte
	mask secret.Mask
}

func (t *outputTail) add(p []byte) {
	keep := fsm.MaxWords + t.mask.Longest()
	t.text = append(t.text, p[max(0, len(p)-keep):]...)
	if over := len(t.text) - keep; over > 0 {
		t.text = append(t.text[:0], t.text[over:]...)
	}
}

// Write lets the tail collect the output of a probe directly.
func (t *outputTail) Write(p []byte) (int, error) {
	t.add(p)
	return len(p), nil
}

// masked returns at most fsm.MaxWords bytes, without secrets.
func (t *outputTail) masked() string {
	text := t.mask.From(t.text, max(0, len(t.text)-fsm.MaxWords))
	return string(text[max(0, len(text)-fsm.MaxWords):])
}

// String returns the output on one line.
func (t *outputTail) String() string {
	lines := strings.FieldsFunc(t.masked(), func(r rune) bool { return r == '\n' || r == '\r' })
	return strings.ToValidUTF8(strings.Join(lines, "; "), "\uFFFD")
}

// lines returns the output without a truncated first line, unless that is the only one.
func (t *outputTail) lines() string {
	text := strings.ReplaceAll(strings.ToValidUTF8(t.masked(), "\uFFFD"), "\r\n", "\n")
	if _, rest, more := strings.Cut(text, "\n"); len(t.text) >= fsm.MaxWords && more && rest != "" {
		text = rest
	}
	return strings.TrimRight(text, "\r\n")
}
