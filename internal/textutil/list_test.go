package textutil

import (
	"strings"
	"testing"
)

func TestListFormatting(t *testing.T) {
	for text, want := range map[string]string{"": "", "n1": "n1", "n1 n2": "n1 and n2", "n1 n2 n3": "n1, n2 and n3"} {
		if got := List(strings.Fields(text)); got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
	for n, want := range []string{"0 entries", "1 entry", "2 entries"} {
		if got := Count(n, "entry", "entries"); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
