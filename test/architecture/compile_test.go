package architecture

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/supnode/supnode/test/machine"
)

// If a package has tests inside it, and its external tests import a package that depends on it, Go
// compiles and vets that dependent package a second time. That lengthens every run with empty caches.
func TestNoPackageIsCompiledAgainForOtherTests(t *testing.T) {
	machine.SkipUnlessIntegration(t) // it needs the modules of all tiers
	const variants = "{{if .ForTest}}{{.ForTest}} {{.ImportPath}}{{end}}"
	list := exec.Command("go", "list", "-C", "../..", "-buildvcs=false", "-tags=integration,release",
		"-test", "-deps", "-f", variants, "./...")
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("go list found no tests: %v", err)
	}
	for line := range strings.Lines(string(out)) {
		fields := strings.Fields(line)
		tested, compiled := fields[0], fields[1]
		if compiled != tested && compiled != tested+"_test" {
			t.Errorf("%s is compiled again for the tests of %s; move the tests that need it to another directory",
				compiled, tested)
		}
	}
}
