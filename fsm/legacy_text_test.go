package fsm

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Rewording a message without updating legacyTexts would make replicas of two releases diverge.
func TestLegacyTextsMatchTheSource(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var source strings.Builder
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		source.Write(b)
	}
	verbs := regexp.MustCompile(`%\w`)
	for _, text := range legacyTexts {
		if !strings.Contains(source.String(), "s.text("+strconv.Quote(text.current)) {
			t.Errorf("no call of State.text uses %q", text.current)
		}
		if !slices.Equal(verbs.FindAllString(text.current, -1), verbs.FindAllString(text.legacy, -1)) {
			t.Errorf("%q and %q take different arguments", text.current, text.legacy)
		}
	}
}
