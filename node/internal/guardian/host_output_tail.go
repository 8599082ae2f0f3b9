//go:build linux

package guardian

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/supnode/supnode/fsm"
	"github.com/supnode/supnode/internal/secret"
)

// The limits of an excerpt, which is long enough for an error and its stack.
const excerptLines, excerptBytes = 50, 16 << 10

// outputTail keeps the last excerptBytes of output, and before them enough to recognize a secret that
// the limit cuts.
type outputTail struct {
	text []byte
	// partial is the length of the start of text that may hold the rest of a secret, which the mask would not recognize.
	partial int
	mask    secret.Mask
	// probed is set while readiness probes run. A command that logs each of them would push the cause of its failure
	// out of the tail, which therefore is longer and omits the lines that keep repeating.
	probed bool
}

const (
	probedBytes = 256 << 10 // the length of a tail while it is probed
	minRepeats  = 5         // the number of similar lines of which only the last is shown
)

func (t *outputTail) add(p []byte) {
	keep := excerptBytes + t.mask.Longest()
	if t.probed {
		keep += probedBytes
	}
	if len(t.text)+len(p) > keep {
		t.partial = t.mask.Longest()
	}
	t.text = lastBytes(append(t.text, lastBytes(p, keep)...), keep)
}

func lastBytes(p []byte, n int) []byte { return p[max(0, len(p)-n):] }

// save returns only what an exit needs, which keeps a handover small.
func (t *outputTail) save() []byte { return lastBytes(t.text, fsm.MaxWords+t.mask.Longest()) }

func (t *outputTail) restore(saved []byte) {
	t.text = saved
	if len(saved) >= fsm.MaxWords {
		t.partial = len(saved)
	}
}

// excerpt returns the last lines, without secrets.
func (t *outputTail) excerpt() string {
	start := min(t.partial, t.mask.Longest(), len(t.text))
	masked := t.mask.From(t.text, start)
	if t.probed { // after the masking, since a secret may have several lines
		masked = withoutRepeats(masked)
	}
	text := string(lastBytes(masked, excerptBytes))
	text = strings.ReplaceAll(strings.ToValidUTF8(text, "\uFFFD"), "\r\n", "\n")
	lines := strings.Split(strings.TrimRight(text, "\r\n"), "\n")
	return strings.Join(lines[max(0, len(lines)-excerptLines):], "\n")
}

// variablePart matches the words in which the lines about two requests differ, such as times and IDs.
var variablePart = regexp.MustCompile(`[\w.:-]*\d[\w.:-]*`)

// withoutRepeats keeps only the last of each kind of line that occurs at least minRepeats times.
func withoutRepeats(text []byte) (kept []byte) {
	var kinds []string
	total := map[string]int{}
	for line := range bytes.Lines(text) {
		kind := string(variablePart.ReplaceAll(line, nil))
		kinds = append(kinds, kind)
		total[kind]++
	}
	seen := map[string]int{}
	for line := range bytes.Lines(text) {
		kind := kinds[0]
		kinds = kinds[1:]
		seen[kind]++
		if total[kind] < minRepeats || seen[kind] == total[kind] {
			kept = append(kept, line...)
		}
	}
	return kept
}

// Write lets the tail collect the output of a probe directly.
func (t *outputTail) Write(p []byte) (int, error) {
	t.add(p)
	return len(p), nil
}

// masked returns the end of the output, without secrets. fsm.MaxWords, the limit of a command's last
// words, counts bytes.
func (t *outputTail) masked() string {
	if t.probed && t.partial <= t.mask.Longest() { // otherwise a handover has left too little for an excerpt
		return string(lastBytes([]byte(t.excerpt()), fsm.MaxWords))
	}
	text := t.mask.From(t.text, max(0, len(t.text)-fsm.MaxWords))
	return string(lastBytes(text, fsm.MaxWords))
}

// String returns the output on one line.
func (t *outputTail) String() string {
	lines := strings.FieldsFunc(t.masked(), func(r rune) bool { return r == '\n' || r == '\r' })
	return strings.ToValidUTF8(strings.Join(lines, "; "), "\uFFFD")
}

// lines returns the output without a truncated first line, unless that is the only one.
func (t *outputTail) lines() string {
	text := strings.ReplaceAll(strings.ToValidUTF8(t.masked(), "\uFFFD"), "\r\n", "\n")
	isCut := len(t.text) >= fsm.MaxWords && (!t.probed || len(text) >= fsm.MaxWords)
	if _, rest, more := strings.Cut(text, "\n"); isCut && more && rest != "" {
		text = rest
	}
	return strings.TrimRight(text, "\r\n")
}
