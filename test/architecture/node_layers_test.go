package architecture

import (
	"go/ast"
	"go/importer"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// nodeLayers lists the prefixes of the files of package node, from the bottom up. See node/doc.go.
var nodeLayers = [][]string{
	{"doc", "config", "types"},
	{"node"},
	{"local_"},
	{"query"},
	{"server_"},
	{"request_"},
	{"api_", "platform_"},
	{"health_", "restart"},
	{"start", "recover"},
}

func nodeLayer(file string) int {
	return slices.IndexFunc(nodeLayers, func(prefixes []string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(file, p) })
	})
}

func TestNodeFilesFormLayers(t *testing.T) {
	all, fset := sources(t)
	var files []*ast.File
	for _, s := range all {
		if s.pkg == "node" && !s.test {
			files = append(files, s.file)
		}
	}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	conf := types.Config{Importer: importer.ForCompiler(fset, "gc", exports(t, "./node"))}
	pkg, err := conf.Check(module+"/node", fset, files, info)
	if err != nil {
		t.Fatal(err)
	}
	wrong := map[string]bool{}
	for id, obj := range info.Uses {
		if obj.Pkg() != pkg {
			continue
		}
		from := filepath.Base(fset.Position(id.Pos()).Filename)
		to := filepath.Base(fset.Position(obj.Pos()).Filename)
		switch {
		case nodeLayer(from) < 0:
			wrong[from+" has no layer; give it one of the prefixes in node/doc.go"] = true
		case nodeLayer(from) < nodeLayer(to):
			wrong[from+" uses "+obj.Name()+" of "+to+", which is in a higher layer"] = true
		}
	}
	for _, message := range slices.Sorted(maps.Keys(wrong)) {
		t.Error(message)
	}
}
