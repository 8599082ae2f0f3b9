package textutil

import (
	"slices"
	"strings"
	"unicode"
)

var errorWords = []string{"error", "exception", "fatal", "panic", "cannot", "can't", "failed", "[emerg]"}

// ErrorLine returns the line of a crashed program's last output that best explains the crash: the last one that
// names an error, or else the last one with a letter. It prefers lines without indentation, because runtimes indent
// their stack frames and the source code that they quote.
func ErrorLine(output string) string {
	var best string
	bestScore := 0
	for line := range strings.Lines(output) {
		if score := errorScore(line); score > 0 && score >= bestScore {
			best, bestScore = line, score
		}
	}
	return strings.TrimSpace(best)
}

func errorScore(line string) int {
	lower := strings.ToLower(line)
	switch {
	case !strings.ContainsFunc(line, unicode.IsLetter):
		return 0
	case line[0] == ' ' || line[0] == '\t':
		return 1
	case slices.ContainsFunc(errorWords, func(word string) bool { return strings.Contains(lower, word) }):
		return 3
	}
	return 2
}
