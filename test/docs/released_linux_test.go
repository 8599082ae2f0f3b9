//go:build integration

package docs

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// releasedFiles extracts files of the last release, or all of them, and returns their directory.
func releasedFiles(t *testing.T, files ...string) string {
	dir := t.TempDir()
	err := cluster.LastRelease.Extract(dir, files...)
	if errors.Is(err, cluster.ErrNoHistory) {
		t.Skip(err)
	}
	expect.NoError(t, err)
	return dir
}

// The last release's own scripts put most Go fragments of its manual into programs, and testdata/released-snippets.sh
// the others. Those that quote an example program compile in test/upgrade.
func TestReleasedSnippetsCompile(t *testing.T) {
	machine.SkipUnlessRelease(t)
	t.Parallel()
	release := releasedFiles(t, "README.md", "docs", "test/docs/testdata/guides")
	var manual string
	for _, page := range []string{"go-api", "durable-actors"} {
		manual += read(t, filepath.Join(release, "docs/guides", page+".md"))
	}
	scripts := map[string]string{read(t, "testdata/released-snippets.sh"): read(t, filepath.Join(release, "README.md")) + manual}
	for _, name := range []string{"go-api", "durable-actors"} {
		script, _, _ := strings.Cut(read(t, filepath.Join(release, "test/docs/testdata/guides", name+".sh")), "\ngo build ")
		scripts[script] = read(t, filepath.Join(release, "docs/guides", name+".md"))
	}
	covered := map[string]bool{}
	for script, page := range scripts {
		script = withExamples(t, script, codeBlock.FindAllStringSubmatch(page, -1), covered)
		runGuideScript(t, script+"\n"+`go list -C "$ROOT" -export "$PWD/main.go"`)
	}
	elsewhere := []string{"package main", "type tracer"}
	for _, block := range codeBlock.FindAllStringSubmatch(manual, -1) {
		if block[1] == "go" && !covered[block[2]] && !slices.ContainsFunc(elsewhere, func(s string) bool { return strings.Contains(block[2], s) }) {
			t.Errorf("no program has this fragment:\n%s", block[2])
		}
	}
}

// A user of the last release follows its manual on three clusters, and then upgrades them under traffic.
func TestUserOfTheLastReleaseUpgrades(t *testing.T) {
	machine.SkipUnlessRelease(t)
	t.Parallel()
	machine.NeedPrograms(t, "go", "/usr/bin/node", "/usr/sbin/nginx")
	release, programs := releasedFiles(t), t.TempDir()
	for _, p := range []struct{ module, pkg, out string }{
		{release, "./cmd/supnode", "old/supnode"}, {release, "./examples/bank", "old/bank"}, {"../..", "./examples/bank", "bank"},
	} {
		compile := exec.Command("go", "build", "-C", p.module, "-trimpath", "-o", filepath.Join(programs, p.out), p.pkg)
		if out, err := compile.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	script := func(name string) []step {
		return []step{{run: read(t, "testdata/upgrade/"+name+".sh"), expect: []string{"…", "passed"}}}
	}
	docs := filepath.Join(release, "docs")
	hosts := tutorialSteps(t, "", "1 2 3 4 5", fmt.Sprintf(`PROGRAMS=%q NEW_PATH=$PATH; PATH=$PROGRAMS/old:$PATH`, programs))[:2]
	releasedRecipes := recipes
	releasedRecipes.docs = docs
	runWithBucket(t, slices.Concat(hosts,
		part{docs: docs, page: "start/tutorial.md", actions: "tutorial"}.steps(t), script("deploy"),
		releasedRecipes.steps(t), script("upgrade")))
}
