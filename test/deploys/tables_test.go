package deploys

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
)

// current names the table of the current version.
const current = "current"

// A table maps cells, written as KIND/FORM/STEP, to what the user saw.
type table map[string]string

func tablePath(version string) string { return filepath.Join("testdata", version+".table") }

func readTable(t *testing.T, path string) table {
	text, err := os.ReadFile(path)
	expect.NoError(t, err)
	cells := table{}
	for line := range strings.Lines(string(text)) {
		if cell, seen, ok := strings.Cut(line, " "); ok {
			cells[cell] = strings.TrimSpace(seen)
		}
	}
	return cells
}

// write stores the given cells in their order. It refuses to store an incomplete table.
func (cells table) write(path string, order []string) error {
	var text strings.Builder
	for _, cell := range order {
		if cells[cell] == "" {
			return fmt.Errorf("cannot update %s: %s was never recorded; run its row too", path, cell)
		}
		fmt.Fprintf(&text, "%-38s %s\n", cell, cells[cell])
	}
	return os.WriteFile(path, []byte(text.String()), 0o644)
}

func TestIncompleteTableIsNotWritten(t *testing.T) {
	path, order := filepath.Join(t.TempDir(), "test.table"), []string{"a", "b"}
	complete := table{"a": "exit 0", "b": "exit 1"}
	expect.NoError(t, complete.write(path, order))
	if err := (table{"a": "exit 2"}).write(path, order); err == nil {
		t.Error("a table without the cell b was accepted")
	}
	if got := readTable(t, path); !maps.Equal(got, complete) {
		t.Errorf("the file has %v, want %v", got, complete)
	}
}

// explainedCells returns the cells in reasons.txt, as RELEASE/KIND/FORM/STEP. Each paragraph is a reason,
// followed by indented lines that have a row and its steps.
func explainedCells(t *testing.T) map[string]bool {
	text, err := os.ReadFile("testdata/reasons.txt")
	expect.NoError(t, err)
	cells, indented := map[string]bool{}, regexp.MustCompile(`(?m)^\t.+`)
	for paragraph := range strings.SplitSeq(string(text), "\n\n") {
		if strings.HasPrefix(paragraph, "\t") {
			t.Errorf("these cells have no reason:\n%s", paragraph)
		}
		for _, line := range indented.FindAllString(paragraph, -1) {
			words := strings.Fields(line)
			for _, step := range words[1:] {
				cells[words[0]+"/"+step] = true
			}
		}
	}
	return cells
}

func TestEveryDifferenceFromAReleaseHasAReason(t *testing.T) {
	now, explained := readTable(t, tablePath(current)), explainedCells(t)
	paths, err := filepath.Glob(tablePath("*"))
	expect.NoError(t, err)
	for _, path := range paths {
		release, then := strings.TrimSuffix(filepath.Base(path), ".table"), readTable(t, path)
		for _, cell := range slices.Sorted(maps.Keys(now)) {
			if then[cell] == now[cell] {
				continue
			}
			name := release + "/" + cell
			if !explained[name] {
				t.Errorf("reasons.txt does not explain %s\nthen: %s\nnow:  %s", name, then[cell], now[cell])
			}
			delete(explained, name)
		}
	}
	for name := range explained {
		t.Errorf("reasons.txt lists %s, which does not differ", name)
	}
}
