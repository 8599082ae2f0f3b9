// Package mutation checks that the standard tests notice faults in the code that keeps children from
// running twice and changes from being lost. Each fault is a substitution in a source file, compiled
// with go test -overlay:
//
//	go test -tags integration ./test/mutation -inject -v -timeout 30m [-run TestFaultsAreDetected/NAME]
package mutation

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var inject = flag.Bool("inject", false, "compile each fault and run the test that must detect it")

const root = "../.."

// A fault replaces the only occurrence of correct in a file. A test must then fail. It is in the file's
// package, unless its name begins with a directory.
type fault struct{ name, file, correct, wrong, test string }

// detector returns the directory and the name of the test.
func (f fault) detector() (dir, name string) {
	dir, name = filepath.Split(f.test)
	return cmp.Or(dir, filepath.Dir(f.file)), name
}

// apply returns the faulty source.
func (f fault) apply(t *testing.T) []byte {
	t.Helper()
	source, err := os.ReadFile(filepath.Join(root, f.file))
	if err != nil {
		t.Fatal(err)
	}
	if n := bytes.Count(source, []byte(f.correct)); n != 1 {
		t.Fatalf("%s contains %q %d times; adapt the fault to the new code and run it with -inject", f.file, f.correct, n)
	}
	return bytes.Replace(source, []byte(f.correct), []byte(f.wrong), 1)
}

// overlay returns the file for the flag -overlay of a go command that runs in root.
func (f fault) overlay(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	source, overlay := filepath.Join(dir, "faulty.go"), filepath.Join(dir, "overlay.json")
	replace, _ := json.Marshal(map[string]any{"Replace": map[string]string{f.file: source}})
	for path, data := range map[string][]byte{source: f.apply(t), overlay: replace} {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return overlay
}

func TestFaultsMatchTheSource(t *testing.T) {
	for _, f := range slices.Concat(faults, searchedFaults) {
		t.Run(f.name, func(t *testing.T) {
			f.apply(t)
			dir, test := f.detector()
			files, _ := filepath.Glob(filepath.Join(root, dir, "*_test.go"))
			for _, file := range files {
				if source, _ := os.ReadFile(file); bytes.Contains(source, []byte("func "+test+"(")) {
					return
				}
			}
			t.Errorf("%s has no test %s", dir, test)
		})
	}
}

func TestFaultsAreDetected(t *testing.T) {
	if !*inject {
		t.Skip("compiles a package for each fault; run it with -inject")
	}
	// A random test is known to detect its fault only with its default seed.
	for _, name := range []string{"RAPID_SEED", "SUPNODE_TEST_SEED"} {
		t.Setenv(name, "") // restores it
		os.Unsetenv(name)
	}
	for _, f := range slices.Concat(faults, searchedFaults) {
		t.Run(f.name, func(t *testing.T) {
			dir, test := f.detector()
			cmd := exec.CommandContext(t.Context(), "go", "test", "-tags", "integration", "-overlay", f.overlay(t), "-vet=off", "-run", "^"+test+"$", "./"+dir)
			cmd.Dir, cmd.Env = root, append(os.Environ(), "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=1s")
			if out, _ := cmd.CombinedOutput(); !strings.Contains(string(out), "--- FAIL: "+test) {
				t.Errorf("%s did not fail:\n%s", test, out)
			}
		})
	}
}
