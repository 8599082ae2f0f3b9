package architecture

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestCoreOfNodeNamesNoFeature keeps features in their services. Only the order of shutdown may name one.
func TestCoreOfNodeNamesNoFeature(t *testing.T) {
	all, fset := sources(t)
	names := regexp.MustCompile(`(?i)secret|volume|bundle|image|certificate|routes`)
	checked := 0
	for _, s := range all {
		if !slices.Contains([]string{"node/request_do.go", "node/server_execute.go", "node/start_server.go", "node/node.go", "node/start.go"}, s.path) {
			continue
		}
		checked++
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch x := n.(type) {
			case *ast.FuncDecl:
				return s.path != "node/start.go" || x.Name.Name != "shutdown"
			case *ast.Ident:
				if names.MatchString(x.Name) {
					t.Errorf("%s: %s belongs in a hook of its service", fset.Position(x.Pos()), x.Name)
				}
			}
			return true
		})
	}
	if checked != 5 {
		t.Fatalf("only %d of the files were found", checked)
	}
}

// TestMethodsAreRegisteredWithAnAccess rejects the use of rpc.Port.Handle, which authorizes nobody.
func TestMethodsAreRegisteredWithAnAccess(t *testing.T) {
	all, fset := sources(t)
	for _, s := range all {
		if s.test || !strings.HasPrefix(s.path, "node/") || s.pkg == "node/internal/service" {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			// Other types have a method of the same name.
			if x, ok := n.(*ast.SelectorExpr); ok && (x.Sel.Name == "Handle" || x.Sel.Name == "HandleLongPoll") &&
				strings.HasSuffix(strings.ToLower(types.ExprString(x.X)), "port") {
				t.Errorf("%s: register the method with service.%s", fset.Position(x.Pos()), x.Sel.Name)
			}
			return true
		})
	}
}
