//go:build integration

package upgrade

import (
	"errors"
	"os/exec"
	"sync"
	"testing"

	"github.com/supnode/supnode/test/jepsen-lite/cluster"
	"github.com/supnode/supnode/test/machine"
)

// The examples and behavior tests of each release compile and pass as an outside module.
func TestReleasedProgramsRunUnchanged(t *testing.T) {
	machine.SkipUnlessRelease(t) // it compiles this module again, and .ci/apidiff checks every change
	eachRelease(t, testReleasedPrograms)
}

// compiling makes the releases take turns, so that the first compiles the current module and the
// others find it in the build cache. With -trimpath, a build of the main module would not fill the
// cache for them, because the paths of a dependency include its version.
var compiling sync.Mutex

func testReleasedPrograms(t *testing.T, r cluster.Release) {
	dir := t.TempDir()
	err := r.Extract(dir, "go.mod", "go.sum", "main_test.go", ":(glob)*example_test.go", "actor/example_test.go",
		"actor/actortest/actortest_test.go", "node/example_test.go", "supervisor/example_test.go", "test/program/greeter")
	if errors.Is(err, cluster.ErrNoHistory) {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	const compile = `module=github.com/supnode/supnode here=$(go list -m -f '{{.Dir}}'); cd "$1"
go mod edit -module example.com/program -require $module@v0.0.0 -replace "$module=$here"
go vet -mod=mod ./...`
	compiling.Lock()
	out, err := exec.Command("sh", "-ec", compile, "compile", dir).CombinedOutput()
	compiling.Unlock()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	const test = `cd "$1"; mkdir tmp; export TMPDIR=$1/tmp # where the lock of the machine is, which this test holds
go test -mod=mod . ./actor/...`
	if out, err := exec.Command("sh", "-ec", test, "test", dir).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
