package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Every sentence and table row of the security model has a line in testdata/security.txt, which names
// its tests or says that it promises nothing.
func TestSecurityPromisesHaveTests(t *testing.T) {
	t.Parallel()
	tests := testNames(t)
	page := codeBlock.ReplaceAllString(read(t, "../../docs/reference/security.md"), "")
	page = regexp.MustCompile(`(?m)^#.*$|^\|.*\n\|---.*$`).ReplaceAllString(page, "") // headings of sections and tables
	var statements []string
	for block := range strings.SplitSeq(page, "\n\n") {
		if block = strings.TrimSpace(block); strings.HasPrefix(block, "|") {
			statements = append(statements, strings.Split(block, "\n")...)
		} else if block != "" {
			statements = append(statements, strings.Split(strings.ReplaceAll(block, "\n", " "), ". ")...)
		}
	}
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
			if name != "warning" && name != "advice" && !slices.Contains(tests, name) {
				t.Errorf("%q: there is no test %s", phrase, name)
			}
		}
	}
	for _, s := range statements {
		t.Errorf("testdata/security.txt has no line for: %s", s)
	}
}
