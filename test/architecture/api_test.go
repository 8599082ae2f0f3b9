package architecture

import (
	"errors"
	"go/ast"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
)

// TestNewExportedNamesAreListed keeps the public API from growing by accident, because a release
// must support every name in it. New code belongs under internal/ unless applications need it. If
// they do, run this test with -update and review the list.
func TestNewExportedNamesAreListed(t *testing.T) {
	dir := t.TempDir()
	err := cluster.Releases[len(cluster.Releases)-1].Extract(dir, ":(glob)**/*.go")
	if errors.Is(err, cluster.ErrNoHistory) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	released, _ := sourcesIn(t, dir)
	current, _ := sources(t)
	added := exportedNames(current)
	for name := range exportedNames(released) {
		delete(added, name)
	}
	var list strings.Builder
	for _, name := range slices.Sorted(maps.Keys(added)) {
		list.WriteString(name + "\n")
	}
	expect.File(t, "testdata/unreleased_api.txt", list.String())
}

// TestPropertyTestsHaveFixedSeeds rejects rapid.Check, which draws a new seed on every run.
func TestPropertyTestsHaveFixedSeeds(t *testing.T) {
	all, fset := sources(t)
	for _, s := range all {
		ast.Inspect(s.file, func(n ast.Node) bool {
			x, ok := n.(*ast.SelectorExpr)
			if ok && s.test && typeName(x.X) == "rapid" && strings.HasSuffix(x.Sel.Name, "Check") {
				t.Errorf("%s: use property.Check, which has a fixed seed", fset.Position(n.Pos()))
			}
			return true
		})
	}
}

// TestVirtualTimeIsSafeForTheRaceDetector rejects synctest.Test. Examples are exempt, because users
// copy them and cannot rely on this module's test helpers.
func TestVirtualTimeIsSafeForTheRaceDetector(t *testing.T) {
	all, fset := sources(t)
	for _, s := range all {
		if !s.test || inTree(s.pkg, "examples") {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if x, ok := n.(*ast.SelectorExpr); ok && typeName(x.X) == "synctest" && x.Sel.Name == "Test" {
				t.Errorf("%s: use virtualtime.Test, which does not crash the race detector", fset.Position(n.Pos()))
			}
			return true
		})
	}
}

// public reports whether a file is part of the API that applications can import.
func public(s source) bool {
	dirs := strings.Split(s.pkg, "/")
	return !s.test && s.file.Name.Name != "main" && !slices.Contains(dirs, "internal") &&
		!slices.Contains([]string{"test", "bench", "examples"}, dirs[0])
}

// exportedNames returns the public declarations, methods and fields, such as "fsm.State.Apply".
func exportedNames(all []source) map[string]bool {
	names := map[string]bool{}
	for _, s := range all {
		if !public(s) {
			continue
		}
		add := func(path ...string) {
			if !slices.ContainsFunc(path, func(name string) bool { return !ast.IsExported(name) }) {
				names[strings.TrimSuffix("supnode/"+s.pkg, "/")+"."+strings.Join(path, ".")] = true
			}
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch d := n.(type) {
			case *ast.FuncDecl:
				if d.Recv == nil {
					add(d.Name.Name)
				} else {
					add(typeName(d.Recv.List[0].Type), d.Name.Name)
				}
			case *ast.ValueSpec:
				for _, name := range d.Names {
					add(name.Name)
				}
			case *ast.TypeSpec:
				add(d.Name.Name)
				for _, member := range members(d.Type) {
					add(d.Name.Name, member)
				}
			default:
				return true
			}
			return false
		})
	}
	return names
}

// members returns the names of a struct's fields or of an interface's methods.
func members(typ ast.Expr) (names []string) {
	var fields []*ast.Field
	switch t := typ.(type) {
	case *ast.StructType:
		fields = t.Fields.List
	case *ast.InterfaceType:
		fields = t.Methods.List
	}
	for _, f := range fields {
		if f.Names == nil {
			names = append(names, typeName(f.Type))
		}
		for _, name := range f.Names {
			names = append(names, name.Name)
		}
	}
	return names
}

// typeName returns a type's name without its package, pointer and type arguments.
func typeName(typ ast.Expr) string {
	switch t := typ.(type) {
	case *ast.Ident:
		return t.Name
	case *ast.SelectorExpr:
		return t.Sel.Name
	case *ast.StarExpr:
		return typeName(t.X)
	case *ast.IndexExpr:
		return typeName(t.X)
	case *ast.IndexListExpr:
		return typeName(t.X)
	}
	return ""
}
