package docs

import (
	"slices"
	"strings"
	"testing"
)

// Every rule of the security page has a line in testdata/security.txt, which names
// its tests or says that it promises nothing.
func TestSecurityPromisesHaveTests(t *testing.T) {
	t.Parallel()
	tests := testNames(t)
	_, rows, _ := strings.Cut(part{page: "operating/security.md", from: "Rules"}.text(t), "|---|---|\n")
	statements := slices.Collect(strings.Lines(rows))
	for line := range strings.Lines(read(t, "testdata/security.txt")) {
		phrase, proof, ok := strings.Cut(strings.TrimSpace(line), " => ")
		if !ok {
			continue
		}
		if i := slices.IndexFunc(statements, func(s string) bool { return strings.Contains(s, phrase) }); i >= 0 {
			statements = slices.Delete(statements, i, i+1)
		} else {
			t.Errorf("the page no longer says %q", phrase)
		}
		for _, name := range strings.Fields(proof) {
			if name != "warning" && !slices.Contains(tests, name) {
				t.Errorf("%q: there is no test %s", phrase, name)
			}
		}
	}
	for _, s := range statements {
		t.Errorf("testdata/security.txt has no line for: %s", s)
	}
}
