package docs

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Readers search the page for the text that they see, so each message must be one that supnode prints.
func TestTroubleshootingQuotesRealMessages(t *testing.T) {
	t.Parallel()
	root := filepath.Join("..", "..")
	var source strings.Builder
	concatenation := regexp.MustCompile(`" *\+\s*"`)
	comment := regexp.MustCompile(`(?m)^\s*//.*$`)
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "test" || d.Name() == ".git"):
			return filepath.SkipDir
		case filepath.Ext(path) == ".go" && !strings.HasSuffix(path, "_test.go"):
			source.WriteString(concatenation.ReplaceAllString(comment.ReplaceAllString(read(t, path), ""), ""))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	_, page, _ := strings.Cut(read(t, filepath.Join(root, "docs", "operating", "troubleshooting.md")), "\n## ")
	messages := regexp.MustCompile("(?m)^### `([^`]+)`$").FindAllStringSubmatch(page, -1)
	if len(messages) < 30 {
		t.Fatalf("found only %d messages", len(messages))
	}
	for _, m := range messages {
		for part := range strings.SplitSeq(m[1], "…") {
			if !strings.Contains(source.String(), strings.TrimSpace(part)) {
				t.Errorf("no message contains %q, which the page quotes in %q", part, m[1])
			}
		}
	}
}
