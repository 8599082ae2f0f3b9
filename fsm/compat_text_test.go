package fsm

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/api/phrase"
	sup "github.com/supnode/supnode/supervisor"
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
		if !regexp.MustCompile(`\.text\(\s*` + regexp.QuoteMeta(strconv.Quote(text.current))).MatchString(source.String()) {
			t.Errorf("no call of State.text uses %q", text.current)
		}
		if !slices.Equal(verbs.FindAllString(text.current, -1), verbs.FindAllString(text.legacy, -1)) {
			t.Errorf("%q and %q take different arguments", text.current, text.legacy)
		}
	}
}

func TestVersion2StoresReleasedExitTexts(t *testing.T) {
	v2, v3 := &State{version: 2}, &State{version: 3}
	for current, released := range map[string]string{
		sup.HintDaemonized:                        phrase.WentToBackground,
		sup.HintExitedImmediately:                 phrase.EndedAtOnce,
		sup.HintExitedImmediately + sup.HintStdin: phrase.EndedAtOnce + phrase.OrWithStdin,
	} {
		got := []string{v2.bareExit(current), v2.bareExit(released), v3.bareExit(current), v3.bareExit(released)}
		if want := []string{"", released, current, released}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for want, x := range map[string]*sup.Crash{
		"its process ended: boom, by child a/b":             {Why: "boom", Child: sup.Key{Supervisor: "a", Child: "b"}},
		"its process ended: boom, by a child of behavior w": {Why: "boom", Behavior: "w"},
	} {
		if got := v2.crashText(x); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
