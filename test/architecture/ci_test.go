package architecture

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// .ci/run runs the product's packages under the race detector, and then without it only the tests that
// ask package machine about it. It would miss a test that asks through a helper.
func TestLongTestsCanBeFound(t *testing.T) {
	all, fset := sources(t)
	found := 0
	for _, s := range all {
		if s.pkg == "fsm" || strings.HasPrefix(s.pkg, "test/") {
			continue // all their tests run without the race detector
		}
		for _, decl := range s.file.Decls {
			function, ok := decl.(*ast.FuncDecl)
			isTest := ok && s.test && strings.HasPrefix(function.Name.Name, "Test") && function.Name.Name != "TestMain"
			ast.Inspect(decl, func(n ast.Node) bool {
				switch {
				case !asksAboutRaceDetector(n):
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
		t.Error("no test asks about the race detector; update the marker in .ci/run and in this test")
	}
}

func asksAboutRaceDetector(n ast.Node) bool {
	selector, ok := n.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	pkg, ok := selector.X.(*ast.Ident)
	return ok && pkg.Name == "machine" && slices.Contains([]string{"SkipUnlessLong", "Long", "RaceDetector"}, selector.Sel.Name)
}
