package docs

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	link        = regexp.MustCompile(`\]\(([\w./-]*)(?:#([\w-]+))?\)`)
	code        = regexp.MustCompile("(?s)```.*?```|`[^`\n]*`")
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor = regexp.MustCompile(`[^\w -]`)
)

func hasAnchor(page, anchor string) bool {
	for _, h := range heading.FindAllStringSubmatch(page, -1) {
		if strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-") == anchor {
			return true
		}
	}
	return false
}

func TestLinksResolveAndReadmeListsEveryPage(t *testing.T) {
	t.Parallel()
	readme := read(t, "../../README.md")
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		if filepath.Dir(path) == "../../docs" && !strings.Contains(readme, "(docs/"+d.Name()+")") {
			t.Errorf("the README does not link to docs/%s", d.Name())
		}
		for _, m := range link.FindAllStringSubmatch(code.ReplaceAllString(read(t, path), ""), -1) {
			target := filepath.Join(filepath.Dir(path), cmp.Or(m[1], d.Name()))
			if _, err := os.Stat(target); err != nil || m[2] != "" && !hasAnchor(read(t, target), m[2]) {
				t.Errorf("%s: broken link %s", path, m[0][1:])
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
