package docs

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Every cited test exists. Names match as prefixes.
func TestCitedTestsExist(t *testing.T) {
	t.Parallel()
	checked := 0
	tests := testNames(t)
	pages, err := filepath.Glob(filepath.Join("..", "..", "docs", "*", "*.md"))
	if err != nil || len(pages) == 0 {
		t.Fatal(pages, err)
	}
	for _, page := range append(pages, filepath.Join("..", "README.md")) {
		for _, name := range regexp.MustCompile(`\bTest[A-Z]\w*`).FindAllString(codeBlock.ReplaceAllString(read(t, page), ""), -1) {
			checked++
			if !slices.ContainsFunc(tests, func(test string) bool { return strings.HasPrefix(test, name) }) {
				t.Errorf("%s: there is no test %s", page, name)
			}
		}
	}
	if checked == 0 {
		t.Error("found no cited tests")
	}
}

// Every supervision rule has a script with its number, or is cited by a test or a script.
func TestEveryRuleIsTested(t *testing.T) {
	t.Parallel()
	sources := testSources(t)
	scripts, err := filepath.Glob(filepath.Join("..", "..", "fsm", "testdata", "*.txt"))
	if err != nil || len(scripts) == 0 {
		t.Fatal(scripts, err)
	}
	for _, script := range scripts {
		sources = append(sources, strings.ToUpper(filepath.Base(script)), read(t, script))
	}
	cited := map[string]bool{}
	citation := regexp.MustCompile(`S0?(\d+)`)
	for _, source := range sources {
		for _, m := range citation.FindAllStringSubmatch(source, -1) {
			cited[m[1]] = true
		}
	}
	pages := read(t, "../../docs/internals/supervision.md") + read(t, "../../docs/internals/live-change.md")
	rules := regexp.MustCompile(`\*\*S(\d+)`).FindAllStringSubmatch(pages, -1)
	if len(rules) < 60 {
		t.Fatalf("found only %d rules", len(rules))
	}
	for _, rule := range rules {
		if !cited[rule[1]] {
			t.Errorf("no script or test cites S%s", rule[1])
		}
	}
}

// Pages and sections that comments cite must exist, for example (protocol.md, Clock).
func TestPagesCitedInCommentsExist(t *testing.T) {
	t.Parallel()
	checked := 0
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
			if text := read(t, path); strings.Contains(text, ".md") { // the expressions are slow
				code[path] = regexp.MustCompile(`\n\s*// ?`).ReplaceAllString(text, " ")
			}
		}
		return nil
	})
	if err != nil || len(code) == 0 {
		t.Fatal(len(code), err)
	}
	for path, text := range code {
		for _, cited := range regexp.MustCompile(`\(([a-z-]+\.md)(?:, ([A-Z][a-z][\w ]*))?`).FindAllStringSubmatch(text, -1) {
			checked++
			page, ok := pages[cited[1]]
			if !ok || !regexp.MustCompile(`(?m)(^#+ |\*\*)`+cited[2]).MatchString(page) {
				t.Errorf("%s: there is no %s)", path, cited[0])
			}
		}
	}
	if checked == 0 {
		t.Error("found no cited pages")
	}
}

// testSources returns the contents of the module's test files.
func testSources(t *testing.T) (sources []string) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join("..", ".."), func(path string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, "_test.go") {
			sources = append(sources, read(t, path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sources
}

// testNames returns the names of the module's tests.
func testNames(t *testing.T) (tests []string) {
	t.Helper()
	function := regexp.MustCompile(`(?m)^func (Test[A-Z]\w*)\(`)
	for _, source := range testSources(t) {
		for _, m := range function.FindAllStringSubmatch(source, -1) {
			tests = append(tests, m[1])
		}
	}
	return tests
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
