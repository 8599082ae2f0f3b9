package architecture

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// TestCommandJSONIsReadInOneFile rejects code outside supervisor/command.go that takes a command's
// JSON out of a spec, as Args[0] or Args[:1]. Comparing two commands byte by byte is allowed.
func TestCommandJSONIsReadInOneFile(t *testing.T) {
	all, fset := sources(t)
	isLiteral := func(x ast.Expr, value string) bool {
		literal, ok := x.(*ast.BasicLit)
		return ok && literal.Value == value
	}
	found := 0
	for _, s := range all {
		if top, _, _ := strings.Cut(s.pkg, "/"); s.test || slices.Contains([]string{"test", "bench", "examples"}, top) {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			var list ast.Expr
			switch x := n.(type) {
			case *ast.CallExpr:
				return typeName(x.Fun) != "Equal"
			case *ast.IndexExpr:
				if isLiteral(x.Index, "0") {
					list = x.X
				}
			case *ast.SliceExpr:
				if isLiteral(x.High, "1") {
					list = x.X
				}
			}
			field, ok := list.(*ast.SelectorExpr)
			switch {
			case !ok || field.Sel.Name != "Args" || typeName(field.X) == "os":
			case s.path == "supervisor/command.go":
				found++
			default:
				t.Errorf("%s: add a query to supervisor/command.go instead of reading the command here", fset.Position(n.Pos()))
			}
			return true
		})
	}
	if found == 0 {
		t.Error("the test no longer recognizes the reads in supervisor/command.go")
	}
}
