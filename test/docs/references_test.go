package docs

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every cited test and script exists, every supervision rule has one, and every script is
// cited. Test names match as prefixes; script names do if they end in "…".
func TestCitedTestsAndScriptsExist(t *testing.T) {
	t.Parallel()
	tests, scripts := testsAndScripts(t)
	pages, err := filepath.Glob(filepath.Join("..", "..", "docs", "*", "*.md"))
	if err != nil || len(pages) == 0 {
		t.Fatal(pages, err)
	}
	proved := filepath.Join("..", "README.md")
	for _, page := range append(pages, proved) {
		for _, name := range regexp.MustCompile(`\bTest[A-Z]\w*…?`).FindAllString(read(t, page), -1) {
			if len(named(strings.TrimSuffix(name, "…")+"…", tests)) == 0 {
				t.Errorf("%s: there is no test %s", page, name)
			}
		}
	}
	_, table, ok := strings.Cut(read(t, proved), "## Tests by rule")
	if !ok {
		t.Fatal("test/README.md has no table of tests by rule")
	}
	var rules string
	for _, page := range pages {
		rules += read(t, page)
	}
	for _, rule := range regexp.MustCompile(`\*\*(S\d+)`).FindAllStringSubmatch(rules, -1) {
		if !strings.Contains(testedRules(table), " "+rule[1]+" ") {
			t.Errorf("the table names no script or test for %s", rule[1])
		}
	}
	seen := make(map[string]bool)
	for _, name := range regexp.MustCompile(`\b[a-z]\w*(_\w*…?|…)`).FindAllString(namesOf(table), -1) {
		of := named(name, scripts)
		if len(of) == 0 {
			t.Errorf("there is no script %s", name)
		}
		for _, s := range of {
			seen[s] = true
		}
	}
	for _, s := range scripts {
		if !seen[s] && strings.Contains(s, "_") {
			t.Errorf("the table of the rules does not name script %s", s)
		}
	}
}

// Pages and sections that comments cite must exist, for example (protocol.md, Clock).
func TestPagesCitedInCommentsExist(t *testing.T) {
	t.Parallel()
	pages, code := map[string]string{}, map[string]string{}
	root := filepath.Join("..", "..")
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "testdata" || d.Name() == ".git"):
			return filepath.SkipDir
		case filepath.Ext(path) == ".md":
			pages[d.Name()] += read(t, path)
		case filepath.Ext(path) == ".go":
			code[path] = regexp.MustCompile(`\n\s*// ?`).ReplaceAllString(read(t, path), " ")
		}
		return nil
	})
	if err != nil || len(code) == 0 {
		t.Fatal(len(code), err)
	}
	for path, text := range code {
		for _, cited := range regexp.MustCompile(`\(([a-z-]+\.md)(?:, ([A-Z][a-z][\w ]*))?`).FindAllStringSubmatch(text, -1) {
			page, ok := pages[cited[1]]
			if !ok || !regexp.MustCompile(`(?m)(^#+ |\*\*)`+cited[2]).MatchString(page) {
				t.Errorf("%s: there is no %s)", path, cited[0])
			}
		}
	}
}

// testedRules returns the rules that have a row, separated by spaces.
func testedRules(table string) string {
	var b strings.Builder
	for _, row := range regexp.MustCompile(`(?m)^\| (S[^|]*) \|[ |]*\w`).FindAllStringSubmatch(table, -1) {
		for part := range strings.SplitSeq(row[1], ", ") {
			var first, last int
			if n, _ := fmt.Sscanf(part, "S%d–S%d", &first, &last); n == 1 {
				last = first
			}
			for ; first <= last; first++ {
				fmt.Fprintf(&b, " S%d ", first)
			}
		}
	}
	return b.String()
}

// namesOf returns the table cells that name scripts: all cells of the strategy table, and the
// second column of the others.
func namesOf(page string) string {
	var b strings.Builder
	for line := range strings.Lines(page) {
		cells := strings.Split(line, "|")
		switch {
		case len(cells) == 5:
			b.WriteString(cells[2] + "\n")
		case len(cells) > 5:
			b.WriteString(strings.Join(cells[2:], "\n"))
		}
	}
	return b.String()
}

// named returns the elements of all that a cited name matches.
func named(name string, all []string) (of []string) {
	prefix, several := strings.CutSuffix(name, "…")
	for _, s := range all {
		if s == name || several && strings.HasPrefix(s, prefix) {
			of = append(of, s)
		}
	}
	return of
}

// testsAndScripts returns the module's tests and rule scripts.
func testsAndScripts(t *testing.T) (tests, scripts []string) {
	t.Helper()
	root := filepath.Join("..", "..")
	function := regexp.MustCompile(`(?m)^func (Test[A-Z]\w*)\(`)
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, "_test.go") {
			for _, m := range function.FindAllStringSubmatch(read(t, path), -1) {
				tests = append(tests, m[1])
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	paths, err := filepath.Glob(filepath.Join(root, "fsm", "testdata", "*.txt"))
	if err != nil || len(paths) == 0 {
		t.Fatal(paths, err)
	}
	for _, p := range paths {
		scripts = append(scripts, strings.TrimSuffix(filepath.Base(p), ".txt"))
	}
	return tests, scripts
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// Released versions print the codes of the invariants, so the rules must not reuse them.
func TestRuleCodesHaveOneMeaning(t *testing.T) {
	defined := map[string]bool{}
	for _, page := range []string{"../../fsm/check.go", "../../docs/internals/protocol.md"} {
		for _, rule := range regexp.MustCompile(`(?m)^(?://  )? ?- \**([A-Z]\d+)(?::|\*\*)`).FindAllStringSubmatch(read(t, page), -1) {
			if defined[rule[1]] {
				t.Errorf("%s defines %s again", page, rule[1])
			}
			defined[rule[1]] = true
		}
	}
	if !defined["C1"] || !defined["L1"] {
		t.Errorf("found only %v", defined)
	}
}
