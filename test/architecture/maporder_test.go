package architecture

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// exportFiles maps package node and all that it imports to their export data in the build cache.
var exportFiles = sync.OnceValues(func() (map[string]string, error) {
	list := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", "./node")
	list.Dir = filepath.Join("..", "..")
	out, err := list.Output()
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return files, err
})

// exports opens the files of exportFiles.
func exports(t *testing.T) importer.Lookup {
	t.Helper()
	files, err := exportFiles()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(files[path]) }
}

// TestCoreRangesOverNoMap keeps map order out of the replicated state. A range over a map needs a
// comment that explains why its order does not matter.
func TestCoreRangesOverNoMap(t *testing.T) {
	fset := token.NewFileSet()
	imp := importer.ForCompiler(fset, "gc", exports(t))
	for _, dir := range []string{"supervisor", "fsm", "fsm/internal/nametable", "fsm/internal/ordered", "node/internal/leader", "node/internal/agent", "node/internal/consensus/voters"} {
		var files []*ast.File
		path := filepath.Join("..", "..", filepath.FromSlash(dir))
		names, err := os.ReadDir(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range names {
			if e.IsDir() || !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") {
				continue
			}
			f, err := parser.ParseFile(fset, filepath.Join(path, e.Name()), nil, parser.ParseComments|parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, f)
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
		conf := types.Config{Importer: imp, Error: func(error) {}}
		conf.Check(module+"/"+dir, fset, files, info)
		seen := 0
		for _, f := range files {
			if !pure(dir + "/" + filepath.Base(fset.Position(f.Pos()).Filename)) {
				continue
			}
			excused := map[int]bool{}
			for _, g := range f.Comments {
				for _, c := range g.List {
					if strings.Contains(c.Text, "any order:") {
						excused[fset.Position(c.Pos()).Line] = true
					}
				}
			}
			ast.Inspect(f, func(n ast.Node) bool {
				r, ok := n.(*ast.RangeStmt)
				if !ok {
					return true
				}
				tv, ok := info.Types[r.X]
				if !ok || tv.Type == nil {
					return true
				}
				seen++
				line := fset.Position(r.Pos()).Line
				if _, isMap := tv.Type.Underlying().(*types.Map); isMap && !excused[line] && !excused[line-1] {
					t.Errorf("%s ranges over a map; sort the keys, or say why in a comment that begins with \"any order:\"", fset.Position(r.Pos()))
				}
				return true
			})
		}
		if seen == 0 {
			t.Errorf("no range statement of %s was type-checked", dir)
		}
	}
}
