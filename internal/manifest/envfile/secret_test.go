package envfile

import (
	"slices"
	"strings"
	"testing"
)

func FuzzSecretKeepsEveryValue(f *testing.F) {
	for _, value := range []string{"", " a ", "a\r\nb\r", "\\", "a\\\nb", `"$x" '#' \n`, "\xff\r\n", "a\nB=c", "\n"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		text, err := FormatSecret(map[string]string{"discovery.type": value, "export": "z"})
		if err != nil && strings.Contains(value, "\x00") {
			return
		}
		got, err := ParseSecret(text)
		if want := []string{"discovery.type=" + value, "export=z"}; err != nil || !slices.Equal(got, want) {
			t.Fatalf("%q was parsed as %q, %v", text, got, err)
		}
	})
}

func TestChangedNamesOnlyVariables(t *testing.T) {
	after, _ := FormatSecret(map[string]string{"SAME": "1", "EDITED": "2", "NEW": ""})
	before, _ := FormatSecret(map[string]string{"SAME": "1", "EDITED": "1", "OLD": ""})
	if got := Changed(before, after); !slices.Equal(got, []string{"+NEW", "-OLD", "EDITED"}) {
		t.Errorf("got %q", got)
	}
	if got := Changed([]byte("c2VjcmV0IGtleQ==\n"), nil); len(got) > 0 {
		t.Errorf("a key was shown as %q", got)
	}
}
