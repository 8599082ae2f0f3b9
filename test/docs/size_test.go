package docs

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// countedApart are the pages that grow with the number of problems or changes, rather than with the prose.
var countedApart = []string{"problems.md", "changelog.md", "upgrading.md"}

// A manual grows by itself, so a new passage must displace another one.
func TestManualStaysShort(t *testing.T) {
	t.Parallel()
	count := func(patterns ...string) (words, inExamples int) {
		for _, pattern := range patterns {
			paths, _ := filepath.Glob("../../" + pattern)
			for _, path := range paths {
				if name := filepath.Base(path); slices.Contains(generatedPages, name) || slices.Contains(countedApart, name) {
					continue
				}
				page := read(t, path)
				words += len(strings.Fields(page))
				for _, block := range codeBlock.FindAllStringSubmatch(page, -1) {
					inExamples += len(strings.Fields(block[2]))
				}
			}
		}
		return words, inExamples
	}
	users, examples := count("docs/*.md", "docs/start/*.md", "docs/guides/*.md", "docs/operating/*.md", "docs/reference/*.md")
	contributors, _ := count("CONTRIBUTING.md", "docs/internals/*.md", "test/README.md", "bench/README.md")
	t.Logf("%d words for users, %d of them in examples, and %d for contributors", users, examples, contributors)
	if users > 55_000 || examples*100 < users*15 {
		t.Errorf("the users' pages have %d words, %d of them in examples; want at most 55,000, and 15%% in examples", users, examples)
	}
	if contributors > 24_000 {
		t.Errorf("the contributors' pages have %d words, want at most 24,000", contributors)
	}
}
