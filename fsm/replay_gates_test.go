//go:build integration

package fsm

import (
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/internal/format/feature"
	"github.com/supnode/supnode/test/machine"
)

// gateHook is set only in the instrumented build. Each gate passes its feature through the function.
var gateHook *func(gate string, f feature.Feature) feature.Feature

// hookSources are the files that the instrumented build adds.
var hookSources = map[string]string{
	"../internal/format/feature/hook.go": `package feature
		var Hook = func(_ string, f Feature) Feature { return f }`,
	"hook_test.go": `package fsm
		import "github.com/supnode/supnode/internal/format/feature"
		func init() { gateHook = &feature.Hook }`,
}

// TestEveryGateIsGuarded removes each feature gate in turn, and requires that TestLastReleaseReplays or one of
// the gateChecks would fail. A gate is a mention of a feature, and is named FUNCTION:FEATURE, with a number if
// that is ambiguous. The test runs itself in one build in which every gate can be switched. Select gates with
// -run TestEveryGateIsGuarded/FEATURE.
func TestEveryGateIsGuarded(t *testing.T) {
	machine.SkipUnlessRelease(t)
	release := openLastRelease(t)
	gates, sources := instrumentGates(t)
	if gateHook == nil {
		runInstrumented(t, sources)
		return
	}
	for gate := range exemptGates {
		if !slices.Contains(gates, gate) {
			t.Errorf("there is no gate %s; rename or delete it in exemptGates", gate)
		}
	}
	reaching := logsByClosedGate(t, releasedLogs(t, release))
	for _, gate := range gates {
		if exemptGates[gate] == "" {
			t.Run(gate, func(t *testing.T) { requireDifference(t, gate, reaching[gate]) })
		}
	}
	t.Logf("%d gates, of which %d are exempt", len(gates), len(exemptGates))
}

// logsByClosedGate returns the logs that reach each gate before their cluster has its feature. Removing the
// gate cannot change the others.
func logsByClosedGate(t *testing.T, logs []*recording) map[string][]*recording {
	reaching := map[string][]*recording{}
	for _, r := range logs {
		version, closed := 0, map[string]bool{}
		*gateHook = func(gate string, f feature.Feature) feature.Feature {
			if !f.In(version) {
				closed[gate] = true
			}
			return f
		}
		matched, _ := r.compare(func(s *State) { version = s.Version() })
		if matched < len(r.Entries) {
			t.Fatalf("%s differs with all gates in place; run TestLastReleaseReplays", r.Name)
		}
		for gate := range closed {
			reaching[gate] = append(reaching[gate], r)
		}
	}
	return reaching
}

func requireDifference(t *testing.T, removed string, logs []*recording) {
	*gateHook = func(gate string, f feature.Feature) feature.Feature {
		if gate == removed {
			return 0 // every version has it
		}
		return f
	}
	if check := gateChecks[removed]; check != nil {
		if g := new(scenario); g.try(func() { check(g) }) == "" {
			t.Error("its entry in gateChecks passes without the gate")
		}
		return
	}
	for _, r := range logs {
		if matched, _ := r.compare(func(*State) {}); matched < len(r.Entries) {
			t.Logf("noticed at entry %d of %s", matched+1, r.Name)
			return
		}
	}
	t.Errorf("%d logs reach the gate, and none differs without it; add a script to %s, "+
		"or say in exemptGates why the gate cannot affect Apply", len(logs), directedScripts)
}

// instrumentGates returns the gates of this package and those below it, and the sources, by path, in which
// the gates call the hook.
func instrumentGates(t *testing.T) (gates []string, sources map[string]string) {
	sources = map[string]string{}
	uses := map[string]int{}
	nameGate := func(gate string) string {
		uses[gate]++
		if uses[gate] > 1 {
			gate = fmt.Sprint(gate, ":", uses[gate])
		}
		gates = append(gates, gate)
		return gate
	}
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			sources[path], err = instrumentFile(path, nameGate)
		}
		return err
	})
	if err != nil || len(gates) == 0 {
		t.Fatalf("found %d gates: %v", len(gates), err)
	}
	return gates, sources
}

func instrumentFile(path string, nameGate func(string) string) (string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	file, err := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	copied := token.Pos(0)
	for _, decl := range file.Decls {
		function := "var"
		if f, ok := decl.(*ast.FuncDecl); ok {
			function = f.Name.Name
		}
		for n := range ast.Preorder(decl) {
			if name := mentionedFeature(n); name != "" {
				out.Write(text[copied : n.Pos()-file.FileStart])
				fmt.Fprintf(&out, "feature.Hook(%q, feature.%s)", nameGate(function+":"+name), name)
				copied = n.End() - file.FileStart
			}
		}
	}
	out.Write(text[copied:])
	return out.String(), nil
}

// mentionedFeature returns NAME if n is the constant feature.NAME, and otherwise "".
func mentionedFeature(n ast.Node) string {
	if selector, ok := n.(*ast.SelectorExpr); ok && selector.Sel.Name != "Feature" {
		if pkg, ok := selector.X.(*ast.Ident); ok && pkg.Name == "feature" {
			return selector.Sel.Name
		}
	}
	return ""
}

// runInstrumented runs the calling test in a build with the given sources and the hook.
func runInstrumented(t *testing.T, sources map[string]string) {
	dir := t.TempDir()
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	replace := map[string]string{}
	for _, files := range []map[string]string{sources, hookSources} {
		for path, text := range files {
			replace[path] = write(fmt.Sprint(len(replace), ".go"), []byte(text))
		}
	}
	overlay := write("overlay.json", orPanic(json.Marshal(map[string]any{"Replace": replace})))
	_, selected, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	cmd := exec.Command("go", "test", "-tags=integration,release", "-vet=off", "-timeout=25m", "-overlay="+overlay,
		fmt.Sprint("-v=", testing.Verbose()), "-run=^"+t.Name()+"$/"+selected)
	cmd.Stdout = t.Output()
	cmd.Stderr = cmd.Stdout
	if err := cmd.Run(); err != nil {
		t.Fatalf("the instrumented build: %v", err)
	}
}
