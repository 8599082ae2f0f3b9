package docs

import (
	"cmp"
	"path/filepath"
	"strings"
	"testing"
)

// A part is a range of a page's sections that one test follows.
type part struct {
	docs     string // the manual's directory, if it is not that of this release
	page     string // below docs
	from, to string // headings; the part ends before the second, and an empty one means the page's edge
	actions  string // the name of its script in testdata/pages, if any
}

func (p part) path() string { return filepath.Join(cmp.Or(p.docs, "../../docs"), p.page) }

// text returns the part after as many empty lines as precede it, so that it keeps its line numbers.
func (p part) text(t *testing.T) string {
	t.Helper()
	page := read(t, p.path())
	at := func(heading string, otherwise int) int {
		if heading == "" {
			return otherwise
		}
		i := strings.Index(page, "\n## "+heading+"\n")
		if i < 0 {
			t.Fatalf("%s has no section %q", p.page, heading)
		}
		return i
	}
	start := at(p.from, 0)
	return strings.Repeat("\n", strings.Count(page[:start], "\n")) + page[start:at(p.to, len(page))]
}
