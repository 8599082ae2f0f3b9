//go:build integration

package upgrade

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/expect"
	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// The example programs of the last release are part of its manual, so they compile without a change.
func TestReleasedExamplesCompile(t *testing.T) {
	machine.SkipUnlessRelease(t)
	t.Parallel()
	source := t.TempDir()
	err := cluster.LastRelease.Extract(source, "examples")
	if errors.Is(err, cluster.ErrNoHistory) {
		t.Skip(err)
	}
	expect.NoError(t, err)

	packages := map[string][]string{} // the files in each directory
	expect.NoError(t, fs.WalkDir(os.DirFS(source), ".", func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
			dir := filepath.Dir(name)
			packages[dir] = append(packages[dir], filepath.Join(source, name))
		}
		return err
	}))
	if len(packages) == 0 {
		t.Fatal("the release has no examples")
	}
	for dir, files := range packages {
		t.Run(dir, func(t *testing.T) {
			// The files are outside this module, but import its packages, also examples/here, because go runs in it.
			// With -export, go list compiles without linking.
			compile := exec.Command("go", append([]string{"list", "-export"}, files...)...)
			if out, err := compile.CombinedOutput(); err != nil {
				t.Errorf("compile against the current module: %v\n%s", err, out)
			}
		})
	}
}
