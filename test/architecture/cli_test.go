package architecture

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// inTree reports whether pkg is root or a package below it.
func inTree(pkg, root string) bool { return strings.HasPrefix(pkg+"/", root+"/") }

// ownImports returns the packages of this module that a file imports, as paths from the root.
func ownImports(s source) (pkgs []string) {
	for _, path := range imports(s.file) {
		if pkg, ok := strings.CutPrefix(path, module+"/"); ok {
			pkgs = append(pkgs, pkg)
		}
	}
	return pkgs
}

// TestCLIPackagesStaySmall makes a growing group of commands become two.
func TestCLIPackagesStaySmall(t *testing.T) {
	const maxLines, maxMethods = 2600, 60
	all, fset := sources(t)
	lines, methods := map[string]int{}, map[string]int{}
	for _, s := range all {
		if s.test || !inTree(s.pkg, "cli") {
			continue
		}
		lines[s.pkg] += fset.File(s.file.Pos()).LineCount()
		for _, d := range s.file.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Recv != nil {
				methods[s.pkg+"."+typeName(fn.Recv.List[0].Type)]++
			}
		}
	}
	if len(methods) == 0 {
		t.Fatal("no methods found below cli")
	}
	for pkg, n := range lines {
		if n > maxLines {
			t.Errorf("%s has %d lines; the limit is %d", pkg, n, maxLines)
		}
	}
	for typ, n := range methods {
		if n > maxMethods {
			t.Errorf("%s declares %d methods; the limit is %d", typ, n, maxMethods)
		}
	}
}

// TestCommandGroupsAreIndependent lets only package cli import a group of commands. The exception
// is supnode dev, which applies manifests.
func TestCommandGroupsAreIndependent(t *testing.T) {
	all, _ := sources(t)
	found := false
	for _, s := range all {
		for _, to := range ownImports(s) {
			switch isGroup := inTree(to, "cli/internal") && strings.HasSuffix(to, "cmd"); {
			case !isGroup || to == s.pkg:
			case s.pkg == "cli", s.pkg == "cli/internal/hostcmd" && to == "cli/internal/deploycmd":
				found = true
			default:
				t.Errorf("%s imports %s; move what they share to a package such as session", s.path, to)
			}
		}
	}
	if !found {
		t.Error("package cli imports no group of commands")
	}
}

// TestInternalDoesNotImportItsUsers keeps the top-level internal directory to libraries.
func TestInternalDoesNotImportItsUsers(t *testing.T) {
	all, _ := sources(t)
	for _, s := range all {
		onlyForTests := s.test || s.pkg == "internal/testenv/testcluster"
		if onlyForTests || !inTree(s.pkg, "internal") {
			continue
		}
		for _, to := range ownImports(s) {
			if slices.ContainsFunc([]string{"cli", "admin", "node"}, func(root string) bool { return inTree(to, root) }) {
				t.Errorf("%s imports %s", s.path, to)
			}
		}
	}
}
