package architecture

import (
	"go/ast"
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
)

// publicName returns the name under which another module imports the package of a file of the product.
func publicName(s source) (name string, ok bool) {
	dirs := strings.Split(s.pkg, "/")
	if s.test || s.file.Name.Name == "main" || slices.Contains(dirs, "internal") ||
		slices.Contains([]string{"test", "bench", "examples", "packaging"}, dirs[0]) {
		return "", false
	}
	if s.pkg == "" {
		return "supnode", true
	}
	return s.pkg, true
}

func TestOnlyThreeImportablePackagesAreNotForApplications(t *testing.T) {
	all, _ := sources(t)
	forApplications, others := applicationPackages(t), map[string]bool{}
	for _, s := range all {
		if name, ok := publicName(s); ok && !slices.Contains(forApplications, name) {
			others[name] = true
		}
	}
	if got, want := slices.Sorted(maps.Keys(others)), []string{"cli", "fsm", "rpc"}; !slices.Equal(got, want) {
		t.Errorf("the importable packages that are not for applications are %v, want %v; put new ones below internal", got, want)
	}
}

// TestApplicationAPI shows every change of the applications' API in a review. A line that the last release's
// manual relies on may change only with an upgrade step.
func TestApplicationAPI(t *testing.T) {
	all, _ := sources(t)
	forApplications := applicationPackages(t)
	var lines []string
	for _, s := range all {
		if name, ok := publicName(s); ok && slices.Contains(forApplications, name) {
			for _, declaration := range exportedDeclarations(s.file) {
				lines = append(lines, strings.TrimSpace(name+"."+declaration)+"\n")
			}
		}
	}
	slices.Sort(lines)
	expect.File(t, "testdata/api.txt", strings.Join(slices.Compact(lines), ""))
}

// exportedDeclarations returns the exported names of a file, methods and fields, each with its type if that is written.
func exportedDeclarations(f *ast.File) (declarations []string) {
	add := func(typ ast.Expr, path ...string) {
		if slices.ContainsFunc(path, func(name string) bool { return !ast.IsExported(name) }) {
			return
		}
		declarations = append(declarations, strings.Join(path, ".")+" "+describeType(typ))
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch d := n.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil {
				add(d.Type, d.Name.Name)
			} else {
				add(d.Type, typeName(d.Recv.List[0].Type), d.Name.Name)
			}
		case *ast.ValueSpec:
			for _, name := range d.Names {
				add(d.Type, name.Name)
			}
		case *ast.TypeSpec:
			add(d.Type, d.Name.Name)
			for _, member := range members(d.Type) {
				if member.Names == nil {
					add(member.Type, d.Name.Name, typeName(member.Type))
				}
				for _, name := range member.Names {
					add(member.Type, d.Name.Name, name.Name)
				}
			}
		default:
			return true
		}
		return false
	})
	return declarations
}

// describeType omits the members of a struct or an interface, which have their own lines.
func describeType(typ ast.Expr) string {
	switch typ.(type) {
	case nil:
		return ""
	case *ast.StructType:
		return "struct"
	case *ast.InterfaceType:
		return "interface"
	}
	return types.ExprString(typ)
}

// members returns the fields of a struct or the methods of an interface.
func members(typ ast.Expr) []*ast.Field {
	switch t := typ.(type) {
	case *ast.StructType:
		return t.Fields.List
	case *ast.InterfaceType:
		return t.Methods.List
	}
	return nil
}
