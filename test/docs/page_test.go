package docs

import (
	"strings"
	"testing"
)

func TestFits(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		expect, lines string
		want          bool
	}{
		{"a  b", "a b", true},
		{"a", "a\nb", false},
		{"a\n…", "a\nb\nc", true},
		{"a\n…\nc", "a\nc", true},
		{"a\n…\nd", "a\nc", false},
		{"w1 … 0", "w1  running  n1  0", true},
		{"w1 … 0", "w1  running  n1  1", false},
		{"(a)", "(a)", true},
	} {
		if got := fits(strings.Split(c.expect, "\n"), strings.Split(c.lines, "\n")); got != c.want {
			t.Errorf("%q fits %q: %v", c.lines, c.expect, got)
		}
	}
}

// first is the first block of a kind.
func first(page, kind string) string {
	_, rest, ok := strings.Cut(page, "\n```"+kind+"\n")
	block, _, closed := strings.Cut(rest, "\n```")
	if !ok || !closed {
		return ""
	}
	return block + "\n"
}
