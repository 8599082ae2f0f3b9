package architecture

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// searchedStages describes the stages of .ci/run that search for their tests.
var searchedStages = map[string]struct {
	markers []string       // the names in package machine that depend on the stage's tag
	whole   *regexp.Regexp // the packages that get the tag without a search
}{
	"extended": {[]string{"SkipUnlessRelease", "Release"},
		regexp.MustCompile(`^((fsm|node/internal/sim)(/.*)?|test/(model|promises|upgrade|deploys))$`)},
	"timing": {[]string{"SkipUnlessTiming", "Timing", "Bound"}, regexp.MustCompile(`^test/(jepsen-lite|network)$`)},
}

// .ci/run gives the tags "release" and "timing" only to the tests that ask package machine about them.
// It would miss a test that asks through a helper.
func TestReleaseTestsCanBeFound(t *testing.T) {
	all, fset := sources(t)
	for name, stage := range searchedStages {
		found := 0
		for _, s := range all {
			if stage.whole.MatchString(s.pkg) {
				continue
			}
			for _, decl := range s.file.Decls {
				function, ok := decl.(*ast.FuncDecl)
				isTest := ok && s.test && strings.HasPrefix(function.Name.Name, "Test") && function.Name.Name != "TestMain"
				ast.Inspect(decl, func(n ast.Node) bool {
					switch {
					case !usesMachine(n, stage.markers):
					case isTest:
						found++
					default:
						t.Errorf("%s: move this into the body of each test that depends on it", fset.Position(n.Pos()))
					}
					return true
				})
			}
		}
		if found == 0 {
			t.Errorf("the stage %s finds no test; update its marker in .ci/run and in this test", name)
		}
	}
}

func usesMachine(n ast.Node, names []string) bool {
	selector, ok := n.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	pkg, ok := selector.X.(*ast.Ident)
	return ok && pkg.Name == "machine" && slices.Contains(names, selector.Sel.Name)
}
