//go:build integration

package docs

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
)

// The scripts in testdata/guides run the examples of their pages, and supply the reader's programs.
func TestGuideExamples(t *testing.T) {
	t.Parallel()
	for name, script := range guideScripts(t, map[string]bool{}) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runGuideScript(t, script)
		})
	}
}

func runGuideScript(t *testing.T, script string) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	out, err := shell(t, build(t), t.TempDir(), fmt.Sprintf("ROOT=%q\n%s%s", root, read(t, "testdata/guides.sh"), script))
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 77 {
		t.Skip(out)
	}
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
