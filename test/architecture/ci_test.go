package architecture

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// wholeInReleaseTier matches the packages that have a stage of their own in .ci/run.
var wholeInReleaseTier = regexp.MustCompile(`^((fsm|test/sim)(/.*)?|test/(model|upgrade|deploys))$`)

// In all other packages, .ci/run gives the tag "release" only to the tests that ask package machine
// about it. It would miss a test that asks through a helper.
func TestReleaseTestsCanBeFound(t *testing.T) {
	all, fset := sources(t)
	found := 0
	for _, s := range all {
		if wholeInReleaseTier.MatchString(s.pkg) {
			continue
		}
		for _, decl := range s.file.Decls {
			function, ok := decl.(*ast.FuncDecl)
			isTest := ok && s.test && strings.HasPrefix(function.Name.Name, "Test") && function.Name.Name != "TestMain"
			ast.Inspect(decl, func(n ast.Node) bool {
				switch {
				case !asksAboutRelease(n):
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
		t.Error("no test asks about the tag; update the marker in .ci/run and in this test")
	}
}

func asksAboutRelease(n ast.Node) bool {
	selector, ok := n.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	pkg, ok := selector.X.(*ast.Ident)
	return ok && pkg.Name == "machine" && slices.Contains([]string{"SkipUnlessRelease", "Release"}, selector.Sel.Name)
}
